// What the tables of keys, locks and services contain. docs/reference/formats.md describes their keys.

import {fromText, toText} from './bytes.js'
import {matches, outermost, scopeOf} from './filter.js'
import {maxValue} from './reader.js'
import {firstRows, maxRows, search} from './search.js'

/** @import {Bytes} from './bytes.js' */
/** @import {Item, Listed, Problem, Reader} from './reader.js' */

/** @typedef {{bytes: Bytes} | string} Cell what a user has stored, or a text of this page */
/** @typedef {{key: Bytes, item?: Item, cells: Cell[]}} Row */
/**
 * @typedef {object} Page
 * @property {number} revision no row is older
 * @property {Row[]} rows
 * @property {Bytes[]} watched the prefixes whose changes affect the page
 * @property {Problem} [refusal] why some keys that could match are left out
 * @property {Bytes[]} skipped prefixes with keys that were not read
 * @property {boolean} [hides] whether it leaves out internal keys
 * @property {Bytes} next the next page begins after this key; empty on the last page
 */
/**
 * @typedef {object} Table
 * @property {string} title
 * @property {string} about
 * @property {string[]} columns
 * @property {(reader: Reader, filter: Bytes, after: Bytes) => Promise<Page>} read
 */

const maxWaiters = 2000
// maxPrefix is wire.MaxPrefix.
const maxPrefix = 1024

// internal is the prefix of the keys that balsa uses itself.
export const internal = '.balsa/'
const waiters = internal + 'waiters/', serviceKey = /^(.*?\/)??services\/([^/]+)\/(.+)$/s

/** @type {Record<string, Table>} */
export const tables = {
  keys: {
    title: 'Keys', about: 'Choose a key to see more of its value.',
    columns: ['Key', 'Value', 'Size', 'TTL', 'Revision'], read: readKeys,
  },
  locks: {
    title: 'Locks', about: 'Locks and elections are keys that belong to a session. Other such keys appear here, too, but not services or keys with a ttl.',
    columns: ['Lock', 'Holder', 'Waiters', 'TTL', 'Token'], read: readLocks,
  },
  services: {
    title: 'Services', about: 'Each instance is a key services/NAME/INSTANCE, which may follow a prefix such as shop/. There are no health checks.',
    columns: ['Service', 'Address', 'Instance', 'TTL'], read: readServices,
  },
}

/** @type {(size: number) => string} */
export const sizeText = size => size === Infinity ? `over ${maxValue >> 10} KiB` : `${size.toLocaleString('en-GB')} B`

/**
 * isHidden reports whether a key is internal, and the prefix does not ask for such keys. They would
 * come first, because of their dot.
 * @type {(key: Bytes, prefix: Bytes) => boolean}
 */
export const isHidden = (key, prefix) => key.startsWith(internal) && !prefix.startsWith(internal.slice(0, -1))

/**
 * readItems reads the values of keys. ttl returns the cell for the ttl of one of them.
 * @param {Reader} reader @param {Listed[]} keys @param {number} revision
 */
async function readItems(reader, keys, revision) {
  const items = await reader.items(keys, revision)
  const ttls = await reader.ttls([...items.values()].map(item => item.session))
  return {items, ttl: (/** @type {Item | undefined} */ item) => ttls.get(item?.session ?? 0) ?? ''}
}

/** @type {Table['read']} */
async function readKeys(reader, filter, after) {
  const {prefixes, ...scope} = await scopeOf(reader, filter)
  /** @type {Listed[]} */
  const all = []
  let {revision} = scope, more = false, hides = false
  for (const prefix of prefixes) {
    if (more) break
    const list = await listKeys(reader, prefix, after)
    all.push(...list.keys)
    revision = Math.min(revision, list.revision)
    more = list.more || all.length > maxRows
    hides ||= list.hides
  }
  const keys = all.slice(0, maxRows)
  const {items, ttl} = await readItems(reader, keys, revision)
  const rows = keys.flatMap(({key}) => {
    const item = items.get(key)
    return item ? {key, item, cells: [{bytes: key}, {bytes: item.value}, sizeText(item.size), ttl(item), String(item.revision)]} : []
  })
  return {...scope, revision, rows, skipped: [], hides, next: more ? keys[keys.length - 1].key : ''}
}

/**
 * listKeys lists a page of keys without the internal ones, and preloads their values.
 * @param {Reader} reader @param {Bytes} prefix @param {Bytes} after
 */
async function listKeys(reader, prefix, after) {
  const first = await reader.list(prefix, after, maxRows)
  let {keys, more} = first
  const hidden = keys.findIndex(({key}) => isHidden(key, prefix))
  if (hidden >= 0) {
    const end = internal + '\xff'.repeat(8), rest = await reader.list(prefix, end, maxRows - hidden)
    if (hidden === 0) after = end
    keys = [...keys.slice(0, hidden), ...rest.keys]
    more = rest.more
  }
  await reader.preload(prefix, after, keys.length, keys)
  return {revision: first.revision, keys, more, hides: hidden >= 0}
}

/** @type {Table['read']} */
async function readServices(reader, filter, after) {
  // The name shop/w may end within a directory, as in shop/west/db, or within the last part, as in shop/web.
  const inLastPart = filter.replace(/[^/]*$/, last => 'services/' + last)
  const scope = await scopeOf(reader, filter, ...inLastPart.startsWith(filter) ? [] : [inLastPart])
  const {keys, ...page} = await search(reader, scope, after, {
    // The links to a client's prefixes and to skipped groups lead to keys, such as shop/services/.
    key: ({key}) => serviceKey.test(key) &&
      (matches(key.replace(serviceKey, '$1$2'), filter) || /(^|\/)services\//.test(filter) && matches(key, filter)),
    needsValue: () => true,
    value: item => addressOf(item) !== undefined,
  })
  const {items, ttl} = await readItems(reader, keys, page.revision)
  const rows = keys.flatMap(({key}) => {
    const item = items.get(key), address = item && addressOf(item), [, directory = '', name, instance] = serviceKey.exec(key) ?? []
    return address ? {key, item, cells: [{bytes: directory + name}, address, {bytes: instance}, ttl(item)]} : []
  })
  return {...scope, ...page, rows}
}

/**
 * addressOf returns nothing if the value is not that of an instance.
 * @type {(item: Item) => Cell | undefined}
 */
function addressOf(item) {
  if (item.size > maxValue) return 'unknown: the value is too large'
  try {
    const record = JSON.parse(toText(item.value))
    if (typeof record !== 'object' || Array.isArray(record)) return undefined
    return typeof record.address === 'string' ? {bytes: fromText(record.address)} : 'no address'
  } catch {
    return undefined
  }
}

/** @type {Table['read']} */
async function readLocks(reader, filter, after) {
  const scope = await scopeOf(reader, filter)
  const found = await search(reader, scope, after, {
    // The session of a key with a ttl has the number of its revision.
    key: ({key, session, revision}) => session !== 0 && session !== revision && !key.startsWith(waiters),
    // A lock may be named like an instance of a service. Only the address in the value tells them apart.
    needsValue: ({key}) => serviceKey.test(key),
    value: item => typeof addressOf(item) !== 'object',
  })
  const queuePrefixes = outermost(scope.watched.map(waitersPrefix))
  const queues = await Promise.all(queuePrefixes.map(prefix => readQueues(reader, prefix)))
  /** @param {Bytes} lock */
  const waiting = lock => queues[queuePrefixes.findIndex(prefix => waitersPrefix(lock).startsWith(prefix))].length(lock)
  // Waiters also reveal locks that the search has skipped, and those between two holders.
  const held = new Set(found.keys.map(({key}) => key))
  const awaited = queues.flatMap(({locks}) => locks)
    .filter(key => !held.has(key) && matches(key, filter) && key > after && (!found.next || key <= found.next))
  const all = [...found.keys, ...awaited.map(key => ({key, revision: 0, session: 0}))]
  const {keys, ...page} = firstRows({...found, keys: all})
  const {items, ttl} = await readItems(reader, keys, page.revision)
  const rows = keys.map(({key}) => {
    const item = items.get(key)
    return {key, item, cells: [{bytes: key}, item ? {bytes: item.value} : 'nobody', waiting(key), ttl(item), item ? String(item.revision) : '']}
  })
  return {...scope, ...page, rows, watched: [...scope.watched, ...queuePrefixes]}
}

/**
 * waitersPrefix is wire.WaitersPrefix.
 * @param {Bytes} prefix
 */
const waitersPrefix = prefix => waiters + prefix.slice(0, maxPrefix).replaceAll('%', '%25').replaceAll('/', '%2F')

/**
 * readQueues counts the waiters whose own keys have a prefix.
 * @param {Reader} reader @param {Bytes} prefix
 */
async function readQueues(reader, prefix) {
  const {keys, more} = await reader.list(prefix, '', maxWaiters)
  /** @type {Map<Bytes, number>} */
  const counts = new Map()
  for (const {key, session} of keys) {
    const lock = key.split('/')[2].replace(/%25|%2F/g, decodeURIComponent)
    if (session) counts.set(lock, (counts.get(lock) ?? 0) + 1) // one without a session is a copy
  }
  return {
    locks: [...counts.keys()].filter(lock => lock.length < maxPrefix),
    /** @param {Bytes} lock */
    length(lock) {
      const count = counts.get(lock.slice(0, maxPrefix)) ?? 0
      const complete = !more || waitersPrefix(lock) + '/\xff' < keys[keys.length - 1].key
      if (lock.length >= maxPrefix && count > 0) return complete ? `at most ${count}` : 'unknown' // long keys share a name
      return complete ? String(count) : count > 0 ? `at least ${count}` : 'unknown'
    },
  }
}
