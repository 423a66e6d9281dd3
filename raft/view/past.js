// The past on the left of the diagram: the role and term of each server, the messages, and
// the requests of the clients.

import {middle} from './diagram.js'
import {termClass, text} from './svg.js'

// x returns the position of a time. The steps of a simulation are at equal distances,
// because their order matters, not their duration.
function x(view, at, time) {
  if (view.live) return at.past + (at.now - at.past) * Math.max(0, time - view.start) / (view.time - view.start)
  const distance = (at.now - at.past) / 9.3
  return at.past + distance * (Math.max(time, view.start) - view.start)
}

export function timeLabels(view, at) {
  if (!view.live) return text(at.past, 15, at.narrow ? '' : 'events, in order', 'note') + text(at.pending + 8, 15, at.pendingWidth ? 'pending' : '', 'note')
  const minutes = Math.round((view.time - view.start) / 60000)
  return text(at.past, 15, `${minutes} min${at.narrow ? '' : minutes === 1 ? 'ute ago' : 'utes ago'}`, 'note') + text(at.now, 15, 'now', 'note', 'end')
}

export function past(view, at) {
  if (!at.now) return ''
  const chain = view.live ? new Set() : why(view), taken = []
  const dots = view.servers.map(s => marks(view, at, s, chain, taken)).join('')
  const now = view.live ? '' : `<path class="now" d="M${at.now} ${at.top - 6}V${at.bottom + 28}"/>`
  return view.servers.map(s => role(view, at, s)).join('') + messages(view, at, chain, taken, dots) + now
}

// role draws the line of a server: thick while it leads, broken while it campaigns.
function role(view, at, server) {
  const y = middle(view, at, server.id), periods = server.past ?? []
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

// messages draws the messages below the dots of the servers, and their labels above them.
function messages(view, at, chain, taken, dots) {
  let faint = '', strong = '', labels = ''
  for (const m of view.messages ?? []) {
    if (m.from === m.to) continue
    const from = [x(view, at, m.sent), middle(view, at, m.from)], to = [m.arrived ? x(view, at, m.arrived) : at.now, middle(view, at, m.to)]
    if (m.sent < view.start) { // it began outside the picture
      const part = (view.start - m.sent) / (Math.max(m.arrived || view.time + 1, view.start + 1) - m.sent)
      from[1] += (to[1] - from[1]) * Math.min(part, 1)
    }
    if (m.lost) { // it ends half way
      const half = [(from[0] + to[0]) / 2, (from[1] + to[1]) / 2]
      faint += `<path class="lost" d="M${from}L${half}m-4 -4l8 8m0 -8l-8 8"/>`
    } else if (!m.arrived) {
      faint += `<path class="flight ${termClass(m.term)}" d="M${from}L${to}"/>`
    } else if (chain.has(m)) {
      strong += `<path class="cause" d="M${from}L${to}"/>`
      labels += pill(from, to, m.text, taken, at.now)
    } else {
      faint += `<path class="arrived" d="M${from}L${to}"/>`
    }
  }
  return faint + strong + dots + labels
}

// pill labels a message, at a place on its line that no other label has taken.
function pill(from, to, label, taken, end) {
  const half = label.length * 3.1 + 7
  const places = [0.5, 0.38, 0.62, 0.27, 0.73, 0.18, 0.82].map(t => [from[0] + (to[0] - from[0]) * t, from[1] + (to[1] - from[1]) * t])
  const free = places.find(p => p[0] + half < end && !taken.some(o => Math.abs(o[0] - p[0]) < half + o[2] + 3 && Math.abs(o[1] - p[1]) < 21))
  if (!free) return ''
  taken.push([...free, half])
  return `<rect class="pill" x="${free[0] - half}" y="${free[1] - 9}" width="${2 * half}" height="18" rx="9"/>` + text(free[0], free[1] + 4, label, 'event', 'middle')
}

// marks draws the moments at which a server acted, with labels that do not overlap. It adds
// the places of the labels to taken.
function marks(view, at, server, chain, taken) {
  const y = middle(view, at, server.id)
  const causes = new Set([...chain].flatMap(m => [m.from === server.id ? m.sent : -1, m.to === server.id ? m.arrived : -1]))
  let free = 0
  return (server.marks ?? []).map(({time, text: label = ''}) => {
    const cx = x(view, at, time), current = time === view.time && !view.live
    const width = label.length * 6.6, centre = Math.min(cx, at.now - width / 2 - 2)
    if (view.live) return text(Math.max(at.past, Math.min(cx + 2, at.now - width)), y - 10, label, 'event')
    const above = !label || centre - width / 2 > free
    if (label && above) free = centre + width / 2
    if (label) taken.push([centre, above ? y - 18 : y + 18, width / 2])
    const dot = `<circle class="dot${current ? ' current' : causes.has(time) ? ' cause' : ''}" cx="${cx}" cy="${y}" r="${current ? 4.5 : 3.5}"/>`
    return (current ? `<circle class="halo" cx="${cx}" cy="${y}" r="10"/>` : '') + dot + text(centre, above ? y - 14 : y + 22, label, 'event', 'middle')
  }).join('')
}

// requests draws the clients' requests below the servers, from request to response.
export function requests(view, at) {
  if (view.live || !at.now || !view.requests?.length) return ''
  const rows = [0, 0] // where the free part of each row begins
  return text(52, at.bottom + 20, 'clients', 'label') + view.requests.slice(-6).map(r => {
    const from = x(view, at, r.began), to = r.ended ? x(view, at, r.ended) : at.now
    const outcome = {done: ' ✓', failed: ': failed', waiting: ': waiting', unknown: ': no response'}[r.outcome]
    const label = r.text + (r.result ? ' = ' + r.result : '') + outcome, width = label.length * 6.2 + 10
    const inside = to - from > width + 12, before = !inside && from - width > Math.max(at.past, rows[0])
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

