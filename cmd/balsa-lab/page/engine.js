// The simulator, in a worker, so that a long run does not block the page. It loads while the
// reader looks at the first step.

import {unreachable} from './link.js'

const worker = new Worker('worker.js'), waiting = new Map()
const failed = new Promise(resolve => worker.onerror = () => resolve({}))
let last = 0

worker.onmessage = ({data}) => {
  waiting.get(data.id)(data)
  waiting.delete(data.id)
}

// simulate performs the actions on a new cluster and returns all steps. A mutant switches a
// rule off.
export async function simulate(scenario, actions, mutant) {
  const answer = new Promise(resolve => waiting.set(++last, resolve))
  worker.postMessage({id: last, scenario, actions, mutant})
  const {result, error} = await Promise.race([answer, failed])
  if (result) return JSON.parse(result)
  throw Error(error ? `${error[0].toUpperCase()}${error.slice(1)}.` : unreachable)
}
