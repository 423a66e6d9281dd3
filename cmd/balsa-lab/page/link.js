// Links to a step. A recorded run has a name: #figure-8/37, or #figure-8/37/MUTANT with a
// rule switched off. A run of the reader's own travels in the link: its scenario, deflated.
// With /hidden at the end, the page does not show the source: the link is from an exercise.

// load reads a file of the lab.
export async function load(file) {
  const response = await fetch(file).catch(() => ({}))
  if (response.ok) return response.json()
  throw Error('The page does not reach its server. Start "balsa lab" again, and open the address that it prints.')
}

export async function readLink(index) {
  const hash = location.hash.slice(1)
  if (hash.startsWith('s=')) {
    const [text, step, mutant, hidden] = hash.slice(2).split('/')
    const lines = (await inflate(text)).split('\n')
    const first = lines.findIndex((line, i) => i > 0 && !/^(#|balsa|world|core)/.test(line))
    return {scenario: lines.slice(0, first).join('\n') + '\n', actions: lines.slice(first).filter(Boolean), step: number(step) ?? 0, mutant, hidden}
  }
  const [run, step, mutant] = hash.split('/')
  if (run && !index.groups.some(g => g.runs.some(r => r.name === run))) throw Error(`The lab has no run “${run}”.`)
  return {run: run || index.groups[0].runs[0].name, step: number(step), mutant}
}

// words returns what the comments at the beginning of a scenario say: see ForLink in package sim.
export function words(scenario) {
  const [title = 'Your run', intro = '', outcome = ''] = scenario.split('\n').filter(line => line.startsWith('# ')).map(line => line.slice(2))
  return {title, intro, outcome}
}

const number = text => /^\d+$/.test(text) ? +text : undefined

export async function writeLink(run, at, mutant) {
  const page = location.href.split('#')[0], rest = at + (mutant ? '/' + mutant : '') + (run.hidden ? '/hidden' : '')
  if (run.name) return `${page}#${run.name}/${rest}`
  const text = run.scenario + run.steps.slice(1).map(s => s.view.step.action).join('\n')
  return `${page}#s=${await deflate(text)}/${rest}`
}

async function deflate(text) {
  const stream = new Blob([text]).stream().pipeThrough(new CompressionStream('deflate-raw'))
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer())
  return btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

async function inflate(text) {
  try {
    return await unpack(text)
  } catch {
    throw Error('This link is damaged. Copy it again, to its last character.')
  }
}

async function unpack(text) {
  const bytes = Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), c => c.charCodeAt(0))
  const reader = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('deflate-raw')).getReader()
  const decoder = new TextDecoder()
  for (let out = ''; ;) {
    const {done, value} = await reader.read()
    if (done) return out
    if ((out += decoder.decode(value, {stream: true})).length > 1 << 20) throw new Error('This run is too long.')
  }
}
