// Shows the table that the fragment of the address names, such as #keys?prefix=app%2F. What users
// have stored only ever becomes text nodes.

import {beginning, fromText, percentDecode, percentEncode, runs, shownText} from './bytes.js'
import {Follower, previewBytes} from './follower.js'
import {maxValue, Problem, ProxyError} from './reader.js'
import {internal, sizeText, tables} from './tables.js'

/** @import {Bytes} from './bytes.js' */
/** @import {Cell, Row} from './tables.js' */

const $ = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id))
const input = /** @type {HTMLInputElement} */ ($('prefix'))

/** @type {Follower | undefined} missing while the cluster is shown */
let follower
let view = '', paused = false, running = new AbortController()
/** @type {Bytes[]} the prefixes of a limited client, once a node has named them */
let ownPrefixes = []
/** @type {Row | undefined} the row whose value was opened last */
let opened

/**
 * pauseData stops or continues the requests.
 * @param {boolean} on
 */
export function pauseData(on) {
  if (on === paused) return
  paused = on
  restart()
}

/** forgetData drops what was read with the previous token, because the next one may have other rights. */
export function forgetData() {
  ownPrefixes = []
  navigate()
}

function restart() {
  running.abort()
  running = new AbortController()
  if (!follower) return
  follower.live = false
  follower.error = undefined
  if (!paused && !document.hidden) follower.run(running.signal, show)
  show()
}

/** @type {(view: string, prefix: Bytes, after?: Bytes) => string} */
const address = (view, prefix, after) => `#${view}${prefix || after ? '?prefix=' + percentEncode(prefix) : ''}${after ? '&after=' + percentEncode(after) : ''}`

function navigate() {
  const [, name = '', prefix = '', after = ''] = /^#(\w+)(?:\?prefix=([^&]*)(?:&after=(.*))?)?$/.exec(location.hash) ?? []
  view = Object.hasOwn(tables, name) ? name : 'cluster'
  follower = view === 'cluster' ? undefined : new Follower(tables[view], percentDecode(prefix), percentDecode(after))
  document.body.dataset.view = view
  for (const link of $('views').querySelectorAll('a')) link.ariaCurrent = link.hash === '#' + view ? 'page' : null
  $('cluster').hidden = Boolean(follower)
  $('data').hidden = !follower
  if (follower) {
    input.value = shownText(follower.prefix)
    $('data-title').textContent = follower.table.title
    $('data-about').textContent = follower.table.about
    $('columns').replaceChildren(...follower.table.columns.map(column => element('th', column.toLowerCase(), column)))
    $('rows').replaceChildren()
  }
  restart()
}

function show() {
  if (!follower) return
  const {error, page, prefix} = follower
  const named = error instanceof Problem ? error.prefixes() : page?.refusal?.prefixes() ?? []
  if (named.length > 0) {
    ownPrefixes = named
    if (prefix === '') return location.replace(address(view, named[0]))
  }
  fill($('rights'), ownPrefixes.length > 0 ? ['Your rights are limited to prefixes: ', ...prefixLinks(ownPrefixes)] : [])
  fill($('data-status'), [status(follower)])
  $('data-status').className = error ? 'outage' : 'soft'
  $('table').hidden = !page?.rows.length
  $('table').className = $('changes').className = error ? 'stale' : ''
  showRows(page?.rows ?? [], follower.table.columns)
  fill($('extent'), extent(follower))
  showLink($('first'), follower.after && address(view, prefix))
  showLink($('next'), page?.next && address(view, prefix, page.next))
  if (view === 'keys') showChanges(follower)
  showValueAge()
}

/** @param {Follower} follower */
function status({error, live, page, confirmed}) {
  if (live) return 'Live.'
  const age = page ? ` What you see is from ${confirmed.toLocaleTimeString('en-GB')}.` : ''
  if (!error) return paused ? 'Paused.' + age : 'Reading …'
  const reason = error instanceof Problem || error instanceof ProxyError ? error.message : 'this node does not answer'
  return `${page ? 'Not live' : `Cannot read the ${view}`}: ${reason}.${age}`
}

/**
 * extent says which part of the data the table shows. It says that there is nothing only if that is certain.
 * @param {Follower} follower
 */
function extent({page, prefix, after, live}) {
  if (!page) return []
  /** @type {(Node | string)[]} */
  const parts = []
  if (after) parts.push('This page begins after ', preview(after), '. ')
  if (page.next) parts.push(after ? 'It ends at ' : 'This page ends at ', preview(page.next), `; there may be more ${view} on the next one. `)
  if (page.skipped.length > 0) parts.push(`There may be ${view} among the many keys with these prefixes. Choose one to search it: `, ...prefixLinks(page.skipped))
  if (page.refusal) parts.push(`Your rights do not cover all ${view} that could match. `)
  if (parts.length === 0 && page.rows.length === 0 && live) parts.push(...prefix ? [`There are no ${view} with the prefix `, preview(prefix), '.'] : [`There are no ${view}.`])
  if (page.hides) parts.push(' The keys that balsa uses itself are left out: ', ...prefixLinks([internal]))
  return parts
}

/**
 * showRows keeps the rows and cells that have not changed, and with them the focus and the selection.
 * @param {Row[]} rows @param {string[]} columns
 */
function showRows(rows, columns) {
  const body = $('rows'), keys = new Set(rows.map(row => row.key))
  for (const old of body.querySelectorAll('tr')) if (!keys.has(percentDecode(old.dataset.key ?? ''))) old.remove()
  rows.forEach((row, i) => {
    let line = body.children[i]
    if (line?.getAttribute('data-key') !== percentEncode(row.key)) {
      line = body.insertBefore(element('tr', '', ...columns.map(column => element('td', column.toLowerCase()))), line ?? null)
      line.setAttribute('data-key', percentEncode(row.key))
    }
    row.cells.forEach((cell, j) => {
      line.children[j].setAttribute('data-column', columns[j])
      fill(line.children[j], [j === 0 ? element('button', '', content(cell)) : content(cell)])
    })
  })
}

/** @param {Follower} follower */
function showChanges({changes, dropped, live, since}) {
  fill($('changes'), changes.map(change => 'key' in change
    ? element('li', '', element('span', 'soft', `${change.revision} ${change.kind} `), preview(change.key), ' ', ...change.kind === 'put' ? [element('span', 'soft value', '= ', preview(change.value))] : [])
    : element('li', '', element('mark', '', `Changes in revisions ${change.from} to ${change.to} were skipped.`))))
  fill($('changes-extent'), [!live ? 'Changes are not being followed.' : dropped ? 'Earlier ones are not shown.' : changes.length > 0 ? '' : `None since ${since.toLocaleTimeString('en-GB')}.`])
}

// showValueAge tells if the open value is out of date. It does not replace the value, which the reader may be copying.
function showValueAge() {
  const now = follower?.page?.rows.find(row => row.key === opened?.key)
  const age = !now ? 'This key is no longer in the table.' :
    now.item?.revision !== opened?.item?.revision && 'This key has changed since. Open it again to see how.'
  fill($('value-age'), age ? [element('mark', '', age)] : [])
}

/** @param {Row} row */
async function showValue(row) {
  const {key, item} = opened = row
  showValueAge()
  const expiry = element('span', '')
  $('value-key').replaceChildren(stored(key))
  $('value-facts').replaceChildren(!item ? 'This key did not exist when the table was read.'
    : `Revision ${item.revision}, ${sizeText(item.size)}${item.session ? `, expires with session ${item.session}` : ''}.` +
      (item.size > maxValue ? ` These are the first ${maxValue >> 10} KiB; the command "balsa get" prints all.` : ''), expiry)
  $('value-text').replaceChildren(stored(beginning(item?.value ?? '', maxValue), '\n\t'))
  const dialog = /** @type {HTMLDialogElement} */ ($('value'))
  dialog.showModal()
  $('value-text').scrollTop = 0
  const remaining = item?.session && await follower?.remaining(item.session)
  if (remaining) expiry.textContent = ` At ${new Date().toLocaleTimeString('en-GB')}, it had ${remaining.replace(/\.\d+s$/, 's')} left.`
}

/** @type {(tag: string, className: string, ...children: (Node | string)[]) => HTMLElement} */
function element(tag, className, ...children) {
  const created = document.createElement(tag)
  if (className) created.className = className
  created.append(...children)
  return created
}

/**
 * fill replaces the children only if they differ, so that a reader can select them.
 * @param {Element} parent @param {(Node | string)[]} children
 */
function fill(parent, children) {
  const next = element('div', '', ...children)
  if (next.innerHTML !== parent.innerHTML) parent.replaceChildren(...next.childNodes)
}

/** @type {(bytes: Bytes, allowed?: string) => HTMLElement} */
const stored = (bytes, allowed) => element('code', 'stored', ...runs(bytes, allowed).map(run => run.escaped ? element('span', 'escaped', run.text) : run.text))

/**
 * preview shows fewer bytes if they need escape sequences, which are up to four times as long.
 * @param {Bytes} bytes
 */
function preview(bytes) {
  let length = previewBytes
  while (runs(beginning(bytes, length)).reduce((sum, run) => sum + run.text.length, 0) > previewBytes) length -= 10
  const shown = stored(beginning(bytes, length))
  if (bytes.length > length) shown.append(element('span', 'escaped', '…'))
  return shown
}

/** @param {Cell} cell */
const content = cell => typeof cell === 'string' ? cell : preview(cell.bytes)

/** @param {Bytes[]} prefixes */
const prefixLinks = prefixes => prefixes.flatMap(prefix => [Object.assign(element('a', '', preview(prefix)), {href: address(view, prefix)}), ' '])

/** @type {(link: HTMLElement, target: string | undefined) => void} */
function showLink(link, target) {
  link.hidden = !target
  if (target) link.setAttribute('href', target)
}

$('search').onsubmit = submit => {
  submit.preventDefault()
  location.hash = address(view, fromText(input.value))
}
$('rows').onclick = click => {
  const key = /** @type {Element} */ (click.target).closest('button')?.closest('tr')?.dataset.key
  const row = follower?.page?.rows.find(row => percentEncode(row.key) === key)
  if (row) showValue(row)
}
// These links disappear with their page, and the focus would go with them.
$('pages').onclick = () => $('data-title').focus()
addEventListener('hashchange', navigate)
document.addEventListener('visibilitychange', restart)
navigate()
