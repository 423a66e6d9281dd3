// The diagram of a cluster: a function from a View (view.go) to the text of an SVG image.
// It keeps no state and reads nothing from the page, so that it can be tested anywhere.
//
// Each server has a lane: its name, its past, the messages that wait for it, and its log.
// On a narrow screen the past is left out.

import {past, requests, writes, timeLabels} from './past.js'
import {log, logColumns, indexLabels, committed} from './log.js'
import {escape, termClass, text} from './svg.js'

// diagram draws a view with the given width in pixels. In a simulation, the lanes are higher
// if there is room. Buttons for messages in flight have the attribute data-action, the line
// of the scenario that delivers the message.
export function diagram(view, width, height = 440) {
  const at = layout(view, width, height)
  const lanes = view.servers.map((server, i) => lane(view, server, at, at.top + i * (at.lane + at.gap)))
  const cuts = at.cuts.map(y => `<path class="partition" d="M${at.past} ${y}H${at.now || at.width}"/>`)
  return `<svg class="diagram${at.narrow ? ' narrow' : ''}" viewBox="0 0 ${width} ${at.height}" width="${width}" height="${at.height}" aria-hidden="true">` +
    timeLabels(view, at) + indexLabels(view, at) + lanes.join('') + past(view, at) + cuts.join('') + pending(view, at) +
    requests(view, at) + writes(view, at) + committed(view, at) + '</svg>'
}

// layout divides the width between the columns. Positions are in pixels.
function layout(view, width, height) {
  const narrow = width < 640
  const count = view.servers.length
  const at = {
    width, narrow, top: 24, gap: 6,
    lane: narrow ? count > 5 && !view.live ? 48 : 56 : view.live ? 68 : Math.max(45, Math.min(122, Math.floor((height - 66) / count) - 6)),
    past: narrow && !view.live ? 0 : narrow ? 98 : view.live ? 136 : 142,
  }
  at.bottom = at.top + count * (at.lane + at.gap) - at.gap
  at.height = at.bottom + (view.live ? 70 : 42)
  // middle returns the vertical centre of a server's lane.
  at.middle = id => at.top + view.servers.findIndex(s => s.id === id) * (at.lane + at.gap) + at.lane / 2
  at.cuts = partitions(view, at)
  if (view.live) {
    const status = narrow ? 164 : 190
    at.status = width - status
    at.log = narrow ? at.status : at.status - Math.round((width - status - at.past) * 0.36)
    at.logWidth = at.status - at.log - 16
    at.now = at.log - (narrow ? 10 : 24)
    return at
  }
  const waiting = view.messages?.some(m => !m.arrived)
  at.pendingWidth = narrow ? waiting ? 82 : 0 : 108
  const columns = narrow ? width - 120 - at.pendingWidth : (width - at.past) * 0.42 - 20
  Object.assign(at, logColumns(view, columns, narrow ? columns : (width - at.past) * 0.56 - 20))
  at.log = width - at.logWidth - 8
  at.pending = at.log - at.pendingWidth - (at.first > 1 ? 16 : 10) // leaves room for the mark of a cut log
  at.now = narrow ? 0 : at.pending - 10
  return at
}

function lane(view, server, at, y) {
  const centre = y + at.lane / 2
  return `<g class="server${server.up ? '' : ' down'}" data-server="${server.id}">` +
    `<rect class="lane" x="0" y="${y}" width="${at.width}" height="${at.lane}" rx="8"/>` +
    caption(view, server, at, centre) + log(view, server, at, centre) + status(server, at, centre) + '</g>'
}

// caption is the beginning of a lane. The lab explains in its legend that a disc shows the term. An
// operator takes the number for that of the node, so in a live cluster it is, if it fits.
function caption(view, server, at, y) {
  const name = (view.live && !at.narrow ? 'node ' : 'n') + server.id
  const note = votes(view, server, at) || role(server, view.live, at.narrow)
  if (!view.live) return disc(server, 21, y) + text(43, y - 2, name, 'name') + text(43, y + 14, note, 'note')
  return disc(server, 26, y, server.id < 100 ? server.id : '') + text(52, y - 9, name, 'name') + text(52, y + 7, note, 'note') +
    (server.up && server.term ? text(52, y + 21, 'term ' + server.term, 'note') : '')
}

// disc shows the role and the term: the more solid, the more authority.
export function disc(server, x, y, label = server.term) {
  if (!server.up) {
    return `<g class="disc t0"><circle class="learner" cx="${x}" cy="${y}" r="15"/><path d="M${x - 5} ${y - 5}l10 10m0 -10l-10 10"/></g>`
  }
  const kind = server.role === 'follower' && server.member !== 'voter' ? 'learner' : server.role
  return `<g class="disc ${termClass(server.term)}"><circle class="${kind}" cx="${x}" cy="${y}" r="15"/>` +
    text(x, y + 5, label, 'term' + (server.role === 'leader' ? ' inverse' : ''), 'middle') + '</g>'
}

function role(server, live, narrow) {
  if (!server.up) return live ? server.member ?? '' : 'down'
  if (live) return server.member ?? 'not a member'
  if (narrow && server.role === 'pre-candidate') return 'pre-vote' // a pending message would cover the longer word
  if (server.role !== 'follower') return server.role
  return narrow ? 'follower' : server.leader ? `follows n${server.leader}` : 'no leader'
}

// votes counts the answers to a candidate.
function votes(view, server, at) {
  if (!server.votes?.length || at.narrow) return ''
  const voters = view.servers.filter(s => s.member === 'voter').length
  return `${server.votes.filter(v => v.granted).length} of ${voters} ${server.role === 'candidate' ? 'votes' : 'pre-votes'}`
}

// status is the text at the end of a lane of a live cluster.
function status(server, at, y) {
  if (!server.status) return ''
  return text(at.status, y - 2, server.status, 'status' + (server.bad ? ' bad' : '')) + text(at.status, y + 14, server.detail ?? '', 'note')
}

// pending draws a button for each message in flight and for each unfinished disk write.
// The numbers are those of the list of choices, which contains the same messages.
function pending(view, at) {
  if (!at.pendingWidth) return ''
  const choices = inFlight(view)
  return view.servers.map(server => {
    const own = choices.filter(m => m.to === server.id)
    const fit = Math.max(1, Math.floor(at.lane / 24))
    const shown = own.length > fit ? own.slice(0, fit - 1) : own
    const rows = own.length > fit ? fit : own.length
    const top = at.middle(server.id) - rows * 12
    const buttons = shown.map((m, i) => button(m, choices.indexOf(m) + 1, at.pending, top + i * 24, at.pendingWidth, at.narrow))
    if (own.length > fit) buttons.push(text(at.pending + 12, top + shown.length * 24 + 16, `${own.length - shown.length} more`, 'note'))
    return buttons.join('')
  }).join('')
}

// inFlight returns the messages that can be delivered next, in the order of their numbers.
export function inFlight(view) {
  return (view.messages ?? []).filter(m => m.action && !m.arrived)
}

function button(m, number, x, y, width, narrow) {
  const label = narrow ? m.text : `<tspan class="number">${number} </tspan>${escape(m.text)}`
  return `<g class="message ${termClass(m.term)}" data-action="${escape(m.action)}"><title>${escape(m.text)}: click to deliver</title>` +
    `<rect x="${x}" y="${y + 1}" width="${width}" height="21" rx="10.5"/><text x="${x + width / 2}" y="${y + 16}" text-anchor="middle">${narrow ? escape(label) : label}</text></g>`
}

// partitions returns the vertical position of each gap between lanes that cannot communicate.
function partitions(view, at) {
  const cut = (a, b) => view.cut?.some(l => l.from === a && l.to === b || l.from === b && l.to === a)
  return view.servers.slice(1).flatMap((server, i) => cut(view.servers[i].id, server.id) ? [at.top + (i + 1) * (at.lane + at.gap) - at.gap / 2] : [])
}

// describe describes a server in words, for readers who do not see the diagram.
export function describe(server) {
  const name = 'n' + server.id
  if (server.status) return `node ${server.id}: ${server.status}${server.detail ? ', ' + server.detail : ''}.`
  const terms = (server.entries ?? []).map(e => e.term).join(' ')
  if (!server.up) return `${name} is down; its log has the terms ${terms}.`
  const does = server.role === 'leader' ? `leads term ${server.term}` : server.role !== 'follower' ? `is a ${server.role} in term ${server.term}`
    : server.leader ? `follows n${server.leader} in term ${server.term}` : `knows no leader in term ${server.term}`
  const known = server.commit ? `entries up to ${server.commit} are known to be committed` : 'nothing is known to be committed'
  return `${name} ${does}; its log has the terms ${terms || 'of no entries'}; ${known}.`
}
