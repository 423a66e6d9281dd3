// The past on the left of the diagram: the role and term of each server, the messages, and
// the requests of the clients.

import {besideLine, labelWidth, nearDot, place} from './labels.js'
import {escape, termClass, text} from './svg.js'

// x returns the position of a time. The steps of a simulation are at equal distances,
// because their order matters, not their duration. The first few are further apart, for their labels.
function x(view, at, time) {
  if (view.live) return at.past + (at.now - at.past) * Math.max(0, time - view.start) / (view.time - view.start)
  const distance = (at.now - at.past - 32) / Math.max(5, view.time - view.start)
  return at.past + distance * (Math.max(time, view.start) - view.start)
}

export function timeLabels(view, at) {
  if (!view.live) return text(at.past, 15, at.narrow ? '' : 'events, in order', 'note') + text(at.pending + 8, 15, at.pendingWidth ? 'pending' : '', 'note')
  const minutes = Math.round((view.time - view.start) / 60000)
  return text(at.past, 15, `${minutes} min${at.narrow ? '' : minutes === 1 ? 'ute ago' : 'utes ago'}`, 'note') + text(at.now, 15, 'now', 'note', 'end')
}

export function past(view, at) {
  if (!at.now) return ''
  const roles = view.servers.map(s => role(view, at, s)).join(''), dots = marks(view, at)
  if (view.live) return roles + dots.map(({point: [cx, y], label}) => text(Math.max(at.past, Math.min(cx + 2, at.now - label.length * 6.6)), y - 10, label, 'event')).join('')
  const lines = messages(view, at), causes = lines.filter(l => l.kind === 'cause')
  return roles + [...lines.filter(l => l.kind !== 'cause'), ...causes].map(line).join('') + dots.map(d => dot(d, causes)).join('') +
    labels(dots, causes, obstacles(view, at, lines, dots)) + `<path class="now" d="M${at.now} ${at.top - 6}V${at.bottom + 6}"/>`
}

// role draws the line of a server: thick while it leads, broken while it campaigns.
function role(view, at, server) {
  const y = at.middle(server.id), periods = server.past ?? []
  return periods.map((p, i) => {
    const from = x(view, at, p.since), to = i + 1 < periods.length ? x(view, at, periods[i + 1].since) : at.now
    if (!p.up) return i > 0 && periods[i - 1].up ? `<path class="end" d="M${from - 5} ${y - 5}l10 10m0 -10l-10 10"/>` : ''
    const kind = p.role === 'follower' && p.member !== 'voter' ? 'learner' : p.role
    return `<path class="period ${kind} ${termClass(p.term)}" d="M${from} ${y}H${to}"/>`
  }).join('')
}

// why returns the messages that led to the last step: the one that arrived now, the one
// that made its sender send it, and so on.
function why(view) {
  const chain = new Set()
  let arrived = (view.messages ?? []).filter(m => m.arrived === view.time && !m.lost && m.sent < m.arrived)
  while (arrived.length) {
    const last = arrived[arrived.length - 1]
    chain.add(last)
    arrived = view.messages.filter(m => m.arrived === last.sent && m.to === last.from && !m.lost && m.sent < m.arrived)
  }
  return chain
}

// messages returns a line for each message between two servers.
function messages(view, at) {
  const chain = why(view)
  return (view.messages ?? []).filter(m => m.from !== m.to).map(m => {
    const from = [x(view, at, m.sent), at.middle(m.from)]
    const to = [m.arrived ? x(view, at, m.arrived) : at.now, at.middle(m.to)]
    if (m.sent < view.start) { // it began outside the picture
      const part = (view.start - m.sent) / (Math.max(m.arrived || view.time + 1, view.start + 1) - m.sent)
      from[1] += (to[1] - from[1]) * Math.min(part, 1)
    }
    const kind = m.lost ? 'lost' : !m.arrived ? `flight ${termClass(m.term)}` : chain.has(m) ? 'cause' : 'arrived'
    // A lost message ends about halfway, between two servers' lines. Otherwise it could seem
    // addressed to the server on whose line it ends.
    const rows = Math.max(1, Math.round(Math.abs(to[1] - from[1]) / (at.lane + at.gap))), way = (Math.ceil(rows / 2) - 0.5) / rows
    return {from, to: m.lost ? from.map((start, i) => start + way * (to[i] - start)) : to, kind, label: m.text}
  })
}

// marks returns a dot for each moment at which a server acted.
function marks(view, at) {
  return view.servers.flatMap(s => (s.marks ?? []).map(m =>
    ({point: [x(view, at, m.time), at.middle(s.id)], label: m.text ?? '', current: m.time === view.time})))
}

// Lines and dots have a tooltip, because a crowded picture has no space for all labels.
const tooltip = label => label ? `<title>${escape(label)}</title>` : ''

function line({from, to, kind, label}) {
  return `<path class="${kind}" d="M${from}L${to}${kind === 'lost' ? 'm-4 -4l8 8m0 -8l-8 8' : ''}">${tooltip(label)}</path>`
}

function dot({point: [cx, cy], label, current}, causes) {
  const cause = causes.flatMap(l => [l.from, l.to]).some(end => end[0] === cx && end[1] === cy)
  return (current ? `<circle class="halo" cx="${cx}" cy="${cy}" r="10"/>` : '') +
    `<circle class="dot${current ? ' current' : cause ? ' cause' : ''}" cx="${cx}" cy="${cy}" r="${current ? 4.5 : 3.5}">${tooltip(label)}</circle>`
}

// obstacles returns everything that a label must not cover, including the columns on both sides.
function obstacles(view, at, lines, dots) {
  const row = (y, margin) => ({from: [at.past, y], to: [at.now, y], margin})
  const column = centre => ({from: [centre, 0], to: [centre, at.bottom], margin: 50})
  return [
    column(at.past - 50), column(at.now + 48), ...at.cuts.map(y => row(y, 1.5)),
    ...view.servers.map(s => row(at.middle(s.id), 5)),
    ...lines.map(l => ({...l, margin: 2})),
    ...lines.filter(l => l.kind === 'lost').map(l => ({from: l.to, to: l.to, margin: 5})),
    ...dots.filter(d => d.current).map(d => ({from: d.point, to: d.point, margin: 11})),
  ]
}

// labels places the latest labels first, because they matter most. The best place for a message's
// label is directly behind its sender's dot: between two lines, it could belong to either.
function labels(dots, causes, taken) {
  const latest = dots.filter(d => d.label).sort((a, b) => b.point[0] - a.point[0])
  const centres = ({label, from, to}) => {
    const [best, ...shifted] = nearDot(label, from).filter(([, y]) => (y < from[1]) === (from[1] < to[1]))
    return [best, ...besideLine(label, from, to), ...shifted]
  }
  return latest.map(d => place(d.label, 'event', nearDot(d.label, d.point), taken)).join('') +
    causes.toReversed().map(l => place(l.label, 'event sent', centres(l), taken)).join('')
}

// requests draws the clients' requests below the servers, from request to response.
export function requests(view, at) {
  if (view.live || !at.now || !view.requests?.length) return ''
  const rows = [0, 0] // where the free part of each row begins
  return text(43, at.bottom + 20, 'clients', 'label') + view.requests.slice(-6).map(r => {
    const from = x(view, at, r.began), to = r.ended ? x(view, at, r.ended) : at.now
    const outcome = {done: ' ✓', failed: ': failed', waiting: ': waiting', unknown: ': no response'}[r.outcome]
    // A read gets no check mark, because its result may be stale.
    const label = r.text + (r.result ? ': ' + r.result : outcome), width = labelWidth(label) + 10
    const inside = to - from > width + 12, before = !inside && (from - width > Math.max(at.past, rows[0]) || to + width > at.log)
    const begin = inside || !before ? from : from - width, end = inside || before ? to : to + width
    const row = rows.findIndex(free => begin >= free)
    if (row < 0) return ''
    rows[row] = end + 6
    const y = at.bottom + 16 + row * 18, centre = inside ? (from + to) / 2 : before ? from - width / 2 : to + width / 2
    const bar = inside ? `H${centre - width / 2}M${centre + width / 2} ${y}H${to}` : `H${to}`
    return `<path class="request" d="M${from} ${y - 5}v10m0 -5${bar}${r.ended ? 'm0 -5v10' : ''}"/>` + text(centre, y + 4, label, 'event', 'middle')
  }).join('')
}

// writes draws the completed writes per second of a live cluster.
export function writes(view, at) {
  if (!view.writes?.length) return ''
  const bottom = at.bottom + 58, most = Math.max(1, ...view.writes), step = (at.now - at.past) / view.writes.length
  const bars = view.writes.map((n, i) => n > 0 ? `M${at.past + i * step} ${bottom}v${-44 * n / most}h${step + 0.5}V${bottom}z` : '').join('')
  const last = view.writes[view.writes.length - 1]
  return text(at.narrow ? 10 : 52, bottom - 14, 'clients', 'label') + `<path class="writes" d="${bars}"/><path class="request" d="M${at.past} ${bottom}H${at.now}"/>` +
    (last < 0 ? '' : text(at.narrow ? at.status : at.log, bottom - 14, `${Math.round(last).toLocaleString('en')} ${Math.round(last) === 1 ? 'write' : 'writes'} per second`, 'note'))
}

