// Runs lab.wasm, which defines the function simulate(scenario, actions, mutant).
importScripts('wasm_exec.js')

const go = new Go()
// If a student's code no longer compiles, the response has the compiler's errors.
const loaded = fetch('lab.wasm')
  .then(async response => response.status === 500 ? Promise.reject((await response.text()).trim()) : response)
const ready = WebAssembly.instantiateStreaming(loaded, go.importObject).then(({instance}) => { go.run(instance) })
ready.catch(() => {}) // reported with each answer

onmessage = async ({data}) => {
  try {
    await ready
    const {result, error} = simulate(data.scenario, data.actions.join('\n'), data.mutant)
    postMessage({id: data.id, result, error})
  } catch (error) {
    postMessage({id: data.id, error: typeof error === 'string' && error}) // the browser's errors help no reader
  }
}
