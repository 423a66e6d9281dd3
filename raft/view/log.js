// The logs on the right of the diagram. Equal indexes are below each other.

import {escape, shorten, termClass, text} from './svg.js'

const cellHeight = 34

// The narrowest cell that still shows a term.
const narrowest = 24

// logColumns chooses the entries that fit, which are the last ones, and the width of a cell.
// A long log gets more of the width.
export function logColumns(view, usual, most) {
  const last = Math.max(1, ...view.servers.map(s => s.last ?? 0))
  const first = Math.min(...view.servers.filter(s => s.entries?.length).map(s => s.entries[0].index), last)
  const wanted = Math.max(4, last - first + 1)
  const width = Math.min(most, Math.max(usual, wanted * (narrowest + 4)))
  const columns = Math.min(wanted, Math.floor(width / narrowest))
  const cell = Math.min(view.servers.length > 3 ? 52 : 60, Math.floor(width / columns))
  return {cell, first: Math.max(1, last - columns + 1), columns, logWidth: cell * columns}
}

export function indexLabels(view, at) {
  if (view.live) return at.narrow ? '' : text(at.log, 15, 'recent log, by term', 'note')
  const word = at.cell < 52 ? '' : 'entry '
  let out = at.narrow || word ? '' : text(at.log - 12, 15, 'log', 'note', 'end')
  for (let i = 0; i < at.columns; i++) out += text(at.log + (i + 0.5) * at.cell, 15, word + (at.first + i), 'note', 'middle')
  return out
}

// log draws the log of one server, centred at y.
export function log(view, server, at, y) {
  if (view.live) return at.narrow ? '' : terms(view, server, at, y)
  const top = y - cellHeight / 2
  const cells = (server.entries ?? []).filter(e => e.index >= at.first).map(e => entry(e, server, at.log + (e.index - at.first) * at.cell, top, at.cell - 2))
  return (snapshot(server, at, top) || earlier(server, at, y)) + cells.join('') + known(view, server, at, top)
}

// earlier marks a log that begins before the first column. If it also ends there, it would look empty.
function earlier({last}, at, y) {
  if (!last || at.first === 1) return ''
  const end = last < at.first ? text(at.log + 4, y + 4, `ends at entry ${last}`, 'note') : ''
  return text(at.log - 2, y + 4, '…', 'label earlier', 'end') + end
}

// entry draws an entry: the more solid, the safer.
export function entry(e, server, x, y, width) {
  const state = e.index <= server.commit ? 'committed' : e.index <= server.durable ? 'durable' : 'memory'
  const centre = x + width / 2
  return `<g class="entry ${state} ${termClass(e.term)}">` +
    (e.changed ? `<rect class="changed" x="${x - 3}" y="${y - 3}" width="${width + 6}" height="${cellHeight + 6}" rx="6"/>` : '') +
    `<title>${escape(`entry ${e.index} of term ${e.term}: ${e.text}`)}</title>` +
    `<rect class="cell" x="${x + 0.75}" y="${y + 0.75}" width="${width - 1.5}" height="${cellHeight - 1.5}" rx="4"/>` +
    text(centre, y + (width < 34 ? 22 : 15), e.term, 'term', 'middle') + (width < 34 ? '' : text(centre, y + 28, shorten(e.text, width), 'command', 'middle')) +
    (e.index <= server.applied ? `<path class="applied" d="M${x + 3} ${y + cellHeight + 4}h${width - 6}"/>` : '') + '</g>'
}

// snapshot draws the entries that the state has replaced, as one cell with a sheet behind.
function snapshot(server, at, y) {
  const last = (server.first ?? 1) - 1
  if (last < at.first) return ''
  const width = (last - at.first + 1) * at.cell - 2
  return `<g class="entry snapshot t0"><rect class="sheet" x="${at.log + 3}" y="${y - 3}" width="${width}" height="${cellHeight}" rx="4"/>` +
    `<rect class="cell" x="${at.log}" y="${y}" width="${width}" height="${cellHeight}" rx="4"/>` +
    text(at.log + width / 2, y + 21, shorten(`up to ${last}`, width), 'command', 'middle') + '</g>'
}

// known draws dots above the entries that the latest leader knows the server to have: matchIndex.
// A triangle points to the entry that it sends next: nextIndex.
function known(view, server, at, y) {
  const leader = view.servers.filter(s => s.up && s.role === 'leader').sort((a, b) => b.term - a.term)[0]
  const peer = leader?.peers?.find(p => p.id === server.id)
  if (!peer || leader.id === server.id) return ''
  const colour = termClass(leader.term), x = at.log + (peer.next - at.first) * at.cell
  const dots = peer.match < at.first ? '' : `<path class="known ${colour}" d="M${at.log + 3} ${y - 7}h${(peer.match - at.first + 1) * at.cell - 8}"/>`
  if (!(peer.next >= at.first && peer.next <= at.first + at.columns)) return dots
  return dots + `<path class="next ${colour}" d="M${x} ${y - 11}l7 4l-7 4z"><title>nextIndex ${peer.next}, matchIndex ${peer.match}</title></path>` +
    (at.lane < 84 ? '' : text(x + 4, y - 15, `nextIndex ${peer.next}`, 'note', 'end'))
}

// committed marks the entries that some server knows to be committed. The label can be wider
// than the bracket, and stays below the logs if it can.
export function committed(view, at) {
  if (view.live) return ''
  const width = (view.committed - at.first + 1) * at.cell - 4, y = at.bottom + 12
  if (!view.committed || width <= 0) return ''
  const half = 80, centre = Math.min(at.log + Math.max(width / 2, half), at.width - half)
  return `<path class="bracket" d="M${at.log + 1} ${y - 5}v6h${width}v-6"/>` + text(centre, y + 16, 'known to be committed', 'label', 'middle')
}

// terms draws a long log as one bar for each term. All servers have the same scale.
function terms(view, server, at, y) {
  const runs = view.servers.flatMap(s => s.terms ?? [])
  if (!runs.length || !server.up && !server.last) return '' // an unknown log is not an empty one
  const first = Math.min(...runs.map(r => r.first)), last = Math.max(...runs.map(r => r.last))
  const scale = at.logWidth / Math.max(1, last - first + 1)
  const top = y - 13, own = (server.last ?? 0) - first + 1
  const missing = own >= last - first + 1 ? '' : `<rect class="missing" x="${at.log + Math.max(0, own) * scale}" y="${top}" width="${at.logWidth - Math.max(0, own) * scale}" height="26" rx="5"/>`
  return missing + (server.terms ?? []).map(r => {
    const x = at.log + (r.first - first) * scale, width = Math.max(3, (r.last - r.first + 1) * scale - 1)
    return `<g class="entry committed ${termClass(r.term)}"><title>entries ${r.first} to ${r.last} of term ${r.term}</title>` +
      `<rect class="cell" x="${x}" y="${top}" width="${width}" height="26" rx="5"/>` + (width > 16 ? text(x + width / 2, y + 5, r.term, 'term', 'middle') : '') + '</g>'
  }).join('')
}
