// Looks for keys that may be anywhere, since the store has no index of locks or services.

import {outermost} from './filter.js'

/** @import {Bytes} from './bytes.js' */
/** @import {Scope} from './filter.js' */
/** @import {Item, Listed, Reader} from './reader.js' */

/**
 * @typedef {object} Found
 * @property {number} revision no key is older
 * @property {Listed[]} keys in order
 * @property {Bytes[]} skipped prefixes with keys that were not read
 * @property {Bytes} next the next page begins after this key; empty on the last page
 */
/**
 * @typedef {object} Wanted
 * @property {(key: Listed) => boolean} key
 * @property {(key: Listed) => boolean} needsValue whether value has the last word on a key
 * @property {(item: Item) => boolean} value
 */

export const maxRows = 50
// A search reads at most searchKeys keys, however many there are, in lists of listKeys.
const searchKeys = 5000, listKeys = 500
// valueBatch is how many values it reads before it checks whether the page is full.
const valueBatch = 100
// maxKey is kv.MaxKey.
const maxKey = 4096

/**
 * search finds a page of wanted keys. If a group of keys fills a whole list, the rest of that group waits until the
 * others have been read, so that one large group cannot use up the search.
 * @param {Reader} reader @param {Scope} scope @param {Bytes} after @param {Wanted} wanted
 */
export async function search(reader, {prefixes, revision}, after, wanted) {
  /** @type {Map<Bytes, Listed>} */
  const found = new Map()
  let unread = prefixes.map(prefix => ({prefix, after, skipped: false}))
  let budget = searchKeys, reached = after
  while (unread.length > 0 && budget > 0) {
    const [range] = unread.splice(0, 1)
    const list = await reader.list(range.prefix, range.after, Math.min(listKeys, budget))
    const {kept, read} = await select(reader, range, list, wanted)
    for (const listed of kept) found.set(listed.key, listed)
    revision = Math.min(revision, list.revision)
    budget -= read
    let last = list.keys[read - 1]?.key ?? range.after
    if (list.more || read < list.keys.length) {
      const group = groupOf(last, range.prefix), end = (group + '\xff'.repeat(8)).slice(0, maxKey)
      if (list.keys[0].key.startsWith(group) && kept.length === 0 && end > last) {
        unread.push({prefix: group, after: last, skipped: true})
        last = end
      }
      unread.unshift({...range, after: last})
    }
    if (!range.skipped && last > reached) reached = last
    if (found.size > maxRows) {
      const end = [...found.keys()].sort()[maxRows - 1]
      unread = unread.filter(({prefix, after}) => prefix < end && after < end)
    }
  }
  const skipped = outermost(unread.filter(range => range.skipped).map(range => range.prefix))
  const next = unread.some(range => !range.skipped) ? reached : ''
  return firstRows({revision, keys: [...found.values()], skipped, next})
}

/**
 * select returns the wanted keys of a list, and how many keys it has read. It stops once they fill a page.
 * @param {Reader} reader @param {{prefix: Bytes, after: Bytes}} range
 * @param {{keys: Listed[], revision: number}} list @param {Wanted} wanted
 */
async function select(reader, {prefix, after}, {keys, revision}, wanted) {
  /** @type {Listed[]} */
  const kept = []
  let read = 0
  while (read < keys.length && kept.length <= maxRows) {
    const batch = keys.slice(read, read + valueBatch), candidates = batch.filter(wanted.key)
    const undecided = candidates.filter(wanted.needsValue)
    await reader.preload(prefix, keys[read - 1]?.key ?? after, batch.length, undecided)
    const items = await reader.items(undecided, revision)
    kept.push(...candidates.filter(listed => {
      const item = items.get(listed.key)
      return item ? wanted.value(item) : !wanted.needsValue(listed)
    }))
    read += batch.length
  }
  return {kept, read}
}

/**
 * groupOf extends the prefix of a key to the next slash, or else by a word, as in user:17.
 * @type {(key: Bytes, prefix: Bytes) => Bytes}
 */
const groupOf = (key, prefix) =>
  prefix + (/^(?:[^/]*\/|[a-z]+[^a-z\d]?|[^])/i.exec(key.slice(prefix.length))?.[0] ?? '')

/**
 * firstRows sorts the keys, and leaves those that do not fit to the next page.
 * @type {(found: Found) => Found}
 */
export function firstRows(found) {
  const keys = found.keys.toSorted((a, b) => a.key < b.key ? -1 : 1)
  if (keys.length <= maxRows) return {...found, keys}
  const next = keys[maxRows - 1].key
  return {...found, keys: keys.slice(0, maxRows), skipped: found.skipped.filter(group => group < next), next}
}
