// The simulator, in a worker, so that a long run does not block the page. It loads while the
// reader looks at the first step.

const worker = new Worker('worker.js'), waiting = new Map()
let last = 0

worker.onmessage = ({data}) => {
  const {resolve, reject} = waiting.get(data.id)
  waiting.delete(data.id)
  if (data.error) reject(Error(`${data.error[0].toUpperCase()}${data.error.slice(1)}.`))
  else resolve(JSON.parse(data.result))
}

// simulate performs the actions on a new cluster and returns all steps. A mutant switches a
// rule off.
export function simulate(scenario, actions, mutant) {
  return new Promise((resolve, reject) => {
    waiting.set(++last, {resolve, reject})
    worker.postMessage({id: last, scenario, actions, mutant})
  })
}
