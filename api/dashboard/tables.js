// What the tables of keys, locks and services contain. docs/reference/formats.md describes their keys.

import {fromText, toText} from './bytes.js'
import {maxValue} from './reader.js'

/** @import {Bytes} from './bytes.js' */
/** @import {Item, Listed, Reader} from './reader.js' */

/** @typedef {{bytes: Bytes} | string} Cell what a user has stored, or a text of this page */
/** @typedef {{key: Bytes, item?: Item, cells: Cell[]}} Row */
/**
 * @typedef {object} Page
 * @property {number} revision no row is older
 * @property {Row[]} rows
 * @property {Bytes[]} skipped prefixes with keys that were not read
 * @property {boolean} [hides] whether it leaves out internal keys
 * @property {Bytes} next the next page begins after this key; empty on the last page
 */
/**
 * @typedef {object} Table
 * @property {string} title
 * @property {string} about
 * @property {string[]} columns
 * @property {(prefix: Bytes) => Bytes[]} watched the prefixes whose changes affect the table
 * @property {(reader: Reader, prefix: Bytes, after: Bytes) => Promise<Page>} read
 */

const maxRows = 50
// A search reads at most searchLists lists of searchKeys keys, however many keys there are.
const searchLists = 10, searchKeys = 500
const maxWaiters = 2000
// These are kv.MaxKey and wire.MaxPrefix.
const maxKey = 4096, maxPrefix = 1024

// internal is the prefix of the keys that balsa uses itself.
export const internal = '.balsa/'
const waiters = internal + 'waiters/', serviceKey = /^(.*?\/)??services\/([^/]+)\/(.+)$/s

/** @type {Record<string, Table>} */
export const tables = {
  keys: {
    title: 'Keys', about: 'Choose a key to see more of its value.',
    columns: ['Key', 'Value', 'Size', 'TTL', 'Revision'], watched: prefix => [prefix], read: readKeys,
  },
  locks: {
    title: 'Locks', about: 'Locks and elections are keys that belong to a session. Other such keys appear here, too, but not services or keys with a ttl.',
    columns: ['Lock', 'Holder', 'Waiters', 'TTL', 'Token'], watched: prefix => [prefix, waitersPrefix(prefix)], read: readLocks,
  },
  services: {
    title: 'Services', about: 'Each instance is a key services/NAME/INSTANCE, which may follow a prefix such as shop/. There are no health checks.',
    columns: ['Service', 'Address', 'Instance', 'TTL'], watched: prefix => [prefix], read: readServices,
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
async function readKeys(reader, prefix, after) {
  const first = await reader.list(prefix, after, maxRows), {revision} = first
  let {keys, more} = first
  const hidden = keys.findIndex(({key}) => isHidden(key, prefix))
  if (hidden >= 0) {
    const end = internal + '\xff'.repeat(8), rest = await reader.list(prefix, end, maxRows - hidden)
    if (hidden === 0) after = end
    keys = [...keys.slice(0, hidden), ...rest.keys]
    more = rest.more
  }
  await reader.preload(prefix, after, keys)
  const {items, ttl} = await readItems(reader, keys, revision)
  const rows = keys.flatMap(({key}) => {
    const item = items.get(key)
    return item ? {key, item, cells: [{bytes: key}, {bytes: item.value}, sizeText(item.size), ttl(item), String(item.revision)]} : []
  })
  return {revision, rows, skipped: [], hides: hidden >= 0, next: more ? keys[keys.length - 1].key : ''}
}

/** @type {Table['read']} */
async function readServices(reader, prefix, after) {
  const {keys, ...page} = firstRows(await search(reader, prefix, after, ({key}) => serviceKey.test(key)))
  const {items, ttl} = await readItems(reader, keys, page.revision)
  const rows = keys.flatMap(({key}) => {
    const item = items.get(key), address = item && addressOf(item), [, directory = '', name, instance] = serviceKey.exec(key) ?? []
    return address ? {key, item, cells: [{bytes: directory + name}, address, {bytes: instance}, ttl(item)]} : []
  })
  return {...page, rows}
}

/**
 * addressOf returns nothing if the value is not that of an instance.
 * @type {(item: Item) => Cell | undefined}
 */
function addressOf(item) {
  if (item.size > maxValue) return 'unknown: the value is too large'
  try {
    const {address} = JSON.parse(toText(item.value))
    return typeof address === 'string' ? {bytes: fromText(address)} : 'no address'
  } catch {
    return undefined
  }
}

/** @type {Table['read']} */
async function readLocks(reader, prefix, after) {
  // The session of a key with a ttl has the number of its revision.
  const found = await search(reader, prefix, after, ({key, session, revision}) =>
    session !== 0 && session !== revision && !key.startsWith(internal) && !serviceKey.test(key))
  const queues = await readQueues(reader, prefix)
  // Waiters also reveal locks that the search has skipped, and those between two holders.
  const held = new Set(found.keys.map(({key}) => key))
  const awaited = queues.locks.filter(key => !held.has(key) && key > after && (!found.next || key <= found.next))
  const all = [...found.keys, ...awaited.map(key => ({key, revision: 0, session: 0}))].sort((a, b) => a.key < b.key ? -1 : 1)
  const {keys, ...page} = firstRows({...found, keys: all})
  const {items, ttl} = await readItems(reader, keys, page.revision)
  const rows = keys.map(({key}) => {
    const item = items.get(key)
    return {key, item, cells: [{bytes: key}, item ? {bytes: item.value} : 'nobody', queues.length(key), ttl(item), item ? String(item.revision) : '']}
  })
  return {...page, rows}
}

/**
 * waitersPrefix is wire.WaitersPrefix.
 * @param {Bytes} prefix
 */
const waitersPrefix = prefix => waiters + prefix.slice(0, maxPrefix).replaceAll('%', '%25').replaceAll('/', '%2F')

/**
 * readQueues counts the waiters for the locks with a prefix.
 * @param {Reader} reader @param {Bytes} prefix
 */
async function readQueues(reader, prefix) {
  const {keys, more} = await reader.list(waitersPrefix(prefix), '', maxWaiters)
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

/** @typedef {Omit<Page, 'rows'> & {keys: Listed[]}} Found */

/**
 * search looks for keys that may be anywhere, since the store has no index of locks or services. If
 * a group of keys fills a whole list, it skips the rest of that group, so that it reaches the others.
 * @param {Reader} reader @param {Bytes} prefix @param {Bytes} after @param {(key: Listed) => boolean} wanted
 */
async function search(reader, prefix, after, wanted) {
  /** @type {Found} */
  const found = {revision: Infinity, keys: [], skipped: [], next: after}
  for (let i = 0; i < searchLists && found.keys.length <= maxRows; i++) {
    const {revision, keys, more} = await reader.list(prefix, found.next, searchKeys)
    found.revision = Math.min(found.revision, revision)
    found.keys.push(...keys.filter(wanted))
    if (!more) return {...found, next: ''}
    found.next = keys[keys.length - 1].key
    const group = groupOf(found.next, prefix), end = (group + '\xff'.repeat(8)).slice(0, maxKey)
    if (keys[0].key.startsWith(group) && !keys.some(wanted) && end > found.next) {
      found.skipped.push(group)
      found.next = end
    }
  }
  return found
}

/**
 * groupOf extends the prefix of a key to the next slash, or else by a word, as in user:17.
 * @type {(key: Bytes, prefix: Bytes) => Bytes}
 */
const groupOf = (key, prefix) => prefix + (/^(?:[^/]*\/|[a-z]+[^a-z\d]?|[^])/i.exec(key.slice(prefix.length))?.[0] ?? '')

/** @type {(found: Found) => Found} */
function firstRows(found) {
  if (found.keys.length <= maxRows) return found
  const next = found.keys[maxRows - 1].key
  return {...found, keys: found.keys.slice(0, maxRows), skipped: found.skipped.filter(group => group < next), next}
}
