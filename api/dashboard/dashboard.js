// The dashboard asks the node that serves it for /api/view, once a second. That node asks
// the others. All sentences come from there; this page only arranges them.

import {forgetData, pauseData} from './data.js'
import {describe, diagram} from './diagram.js'
import {ProxyError, requireNode} from './reader.js'
import {escape} from './svg.js'

const interval = 1000, timeout = 5000
const needsToken = 'needs a token'

const $ = id => document.getElementById(id)

// overview is the last response, at the time of its arrival. error is why there is no newer
// one.
let overview, arrived, error = '', paused = false

// token proves that the user may see the cluster. It stays in this tab.
let token = sessionStorage.getItem('token') ?? ''

async function load() {
  try {
    const headers = token ? {Authorization: 'Bearer ' + token} : {}
    const response = await fetch('api/view', {headers, signal: AbortSignal.timeout(timeout), cache: 'no-store'})
    requireNode(response)
    const body = await response.json()
    if (response.status === 401 || response.status === 403) {
      error = needsToken
      return askForToken(token || response.status === 403 ? body.detail : '')
    }
    if (!response.ok) throw new Error(body.detail ?? response.statusText)
    overview = body
    arrived = Date.now()
    error = ''
  } catch (e) {
    if (e instanceof ProxyError) error = 'does not answer: ' + e.message
    else error = e instanceof TypeError || e.name === 'TimeoutError' ? 'does not answer' : e.message
  }
}

async function refresh() {
  if (!paused && !document.hidden && !$('login').open) {
    await load()
    show()
  }
  setTimeout(refresh, interval)
}

// askForToken opens the dialog. rejection explains why the last token is not enough.
function askForToken(rejection) {
  $('login-title').textContent = error === needsToken ? 'This cluster needs a token' : 'Change the token'
  $('login-text').textContent = rejection ? rejection[0].toUpperCase() + rejection.slice(1) + '.' : 'An administrator creates one with the command "balsa token NAME read".'
  $('token').value = ''
  $('login').showModal()
}

function show() {
  pauseData(paused || error === needsToken)
  $('source').className = error || paused ? 'soft' : 'live'
  $('source').textContent = paused ? 'paused' : error ? 'not live' : 'live'
  $('node').textContent = overview ? `as seen by node ${overview.node_id}` : ''
  $('change-token').hidden = !token
  document.body.dataset.ready = 'yes'
  if (error) return unreachable()
  document.title = `${{ok: '', attention: '! ', outage: '✕ '}[overview.severity]}${overview.cluster_name}`
  $('name').textContent = `cluster ${overview.cluster_name}`
  heading(overview.heading, overview.severity)
  $('text').textContent = overview.text
  $('facts').innerHTML = overview.facts.map(f =>
    `<div><dt>${escape(f.name)}</dt><dd><span class="${f.severity}">${escape(f.text)}${f.since ? ' since ' + clock(f.since) : ''}</span></dd></div>`).join('')
  $('facts').className = $('diagram').className = ''
  draw()
  $('servers').innerHTML = overview.view.servers.map(s => `<li>${escape(describe(s))}</li>`).join('')
  advise(overview.advice)
  $('events').innerHTML = `<h2>Events</h2><ol>${overview.events.map(event).join('')}</ol>` +
    '<p class="soft">These are the latest events that the nodes remember. Their logs go back further.</p>'
}

// heading marks the second sentence if it is a warning.
function heading(text, severity) {
  const [first, ...rest] = text.split(/(?<=\.) /)
  $('heading').className = severity === 'outage' ? severity : ''
  $('heading').innerHTML = severity === 'attention' && rest.length ? `${escape(first)} <mark>${escape(rest.join(' '))}</mark>` : escape(text)
}

// unreachable keeps the last state, faded, and names the other nodes, because one of them may
// still answer.
function unreachable() {
  const node = overview ? `Node ${overview.node_id}` : 'This node'
  document.title = '? balsa'
  $('heading').className = 'outage'
  $('heading').textContent = `${node} ${error}.`
  if (error === needsToken) $('text').textContent = 'To enter it, press Continue.'
  else $('text').textContent = overview ? `The rest of this page is from ${clock(arrived)}. Other nodes may still work: open their pages.` : 'Check that it runs, or open the page of another node.'
  $('facts').className = $('diagram').className = 'stale'
  const others = (overview?.members ?? []).filter(m => m.id !== overview.node_id && m.api_addr)
  $('advice').innerHTML = others.length ? `<h2>Other nodes</h2><ul>${others.map(m => `<li><a href="${location.protocol}//${escape(m.api_addr)}/ui">node ${m.id}: ${escape(m.api_addr)}</a></li>`).join('')}</ul>` : ''
}

// advise lists what to do. The commands are replaced only if they change, so that a reader
// can select them.
let advised = ''
function advise(advice) {
  const text = advice.length ? '<h2>What to do</h2><ol>' + advice.map(a => `<li><h3>${escape(a.title)}</h3><p>${escape(a.text)}</p>` +
    (a.command ? `<div class="command"><code>${escape(a.command)}</code><button type="button">copy</button></div>` : '') + '</li>').join('') + '</ol>' : ''
  if (text === advised && $('advice').querySelector('ol')) return
  $('advice').innerHTML = advised = text
}

function event(e) {
  return `<li><time>${clock(e.time)}</time><span>${escape(e.text)}</span></li>`
}

// clock shows the time of day, or the date if it is more than a day ago.
function clock(time) {
  const date = new Date(time)
  return overview.view.time - time < 86400e3 ? date.toLocaleTimeString('en-GB') : date.toLocaleDateString('en-GB', {day: 'numeric', month: 'short'})
}

function draw() {
  if (overview) $('diagram').innerHTML = diagram(overview.view, Math.max(320, $('diagram').clientWidth))
}

function pause(on) {
  paused = on
  $('pause').textContent = paused ? 'Continue' : 'Pause'
  show()
}
$('pause').onclick = () => pause(!paused)
$('change-token').onclick = () => askForToken('')
$('login').oncancel = () => pause(paused || error === needsToken)
$('login').onsubmit = async submit => {
  submit.preventDefault()
  token = $('token').value.trim()
  sessionStorage.setItem('token', token)
  $('login').close()
  forgetData()
  await load()
  pause(false) // closing the dialog may have paused the page
}
$('advice').onclick = click => {
  if (!click.target.closest('button')) return
  // navigator.clipboard exists only with HTTPS and on localhost.
  getSelection()?.selectAllChildren(click.target.previousSibling)
  click.target.textContent = document.execCommand('copy') ? 'copied' : 'selected'
}
addEventListener('resize', draw)
addEventListener('hashchange', draw)
refresh()
