// Links to a step: #ORIGIN.MOVES/STEP/MUTANT/hidden, in which all but the origin is optional. The origin
// is a recorded run, as in #figure-8/37, or s= and a deflated scenario. MOVES are the deflated actions
// of a run that branches from it. With /hidden, the page does not show the source of an exercise's bug.

export const unreachable = 'The lab does not load. Start "balsa lab" again, and reload this page.'
const damaged = 'This link is damaged. Copy it again, to its last character.'

// load reads a file of the lab.
export const load = file => fetch(file).then(response => response.json()).catch(() => { throw Error(unreachable) })

export async function readLink(index) {
  const [path, step, mutant, hidden] = location.hash.slice(1).split('/'), [origin, moves] = path.split('.')
  const link = {origin: origin || index.groups[0].runs[0].name, step: step ? +step : undefined, mutant, hidden}
  if (origin.startsWith('s=')) {
    const lines = await inflate(origin.slice(2))
    const first = [...lines, ''].findIndex((line, i) => i > 0 && !/^(#|balsa|world|core)/.test(line))
    link.scenario = lines.slice(0, first).join('\n') + '\n'
    link.actions = lines.slice(first).filter(Boolean)
  } else if (!index.groups.some(g => g.runs.some(r => r.name === link.origin))) {
    throw Error(`The lab has no run “${origin}”.`)
  }
  if (/\D/.test(step ?? '')) throw Error(damaged)
  return moves === undefined ? link : {...link, moves: await inflate(moves)}
}

// words returns what the comments at the beginning of a scenario say: see ForLink in package sim.
export function words(scenario) {
  const [title = 'Your run', intro = '', outcome = ''] = scenario.split('\n').filter(line => line.startsWith('# ')).map(line => line.slice(2))
  return {title, intro, outcome}
}

export async function writeLink({link, moves, hidden}, at, mutant) {
  const path = moves ? `${link}.${await deflate(moves.join('\n'))}` : link
  return `#${path}/${at}` + (hidden ? `/${mutant}/hidden` : mutant && `/${mutant}`)
}

async function deflate(text) {
  const stream = new Blob([text]).stream().pipeThrough(new CompressionStream('deflate-raw'))
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer())
  return btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

const inflate = text => unpack(text).then(out => out.split('\n'), () => { throw Error(damaged) })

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
