// Runs lab.wasm, which defines the function simulate(scenario, actions, mutant).
importScripts('wasm_exec.js')

const go = new Go()
const ready = WebAssembly.instantiateStreaming(fetch('lab.wasm'), go.importObject).then(({instance}) => { go.run(instance) })

onmessage = async ({data}) => {
  try {
    await ready
    const {result, error} = simulate(data.scenario, data.actions.join('\n'), data.mutant)
    postMessage({id: data.id, result, error})
  } catch (error) {
    postMessage({id: data.id, error: String(error)})
  }
}
