// Repeats a recorded run in lab.wasm, with a mutant: simulate.mjs DIR RUN MUTANT. Prints the
// violated guarantees.
import {readFileSync} from 'node:fs'
import vm from 'node:vm'

const [dir, name, mutant] = process.argv.slice(2)
vm.runInThisContext(readFileSync(`${dir}/wasm_exec.js`, 'utf8'))
const go = new Go()
const {instance} = await WebAssembly.instantiate(readFileSync(`${dir}/lab.wasm`), go.importObject)
go.run(instance)

const run = JSON.parse(readFileSync(`${dir}/runs/${name}.json`, 'utf8'))
const actions = run.steps.slice(1).map(s => s.view.step.action).join('\n')
const {result, error} = simulate(run.scenario, actions, mutant)
if (error) throw new Error(error)
for (const v of JSON.parse(result).steps.flatMap(s => s.violations ?? [])) console.log(v.guarantee, v.text)
process.exit()
