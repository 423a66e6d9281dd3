// A filter is the beginning of a name as a table shows it. That text is ambiguous: the \t in C:\temp may be two
// characters or a tab, and one key can contain both. So a filter matches both, and the store tells which exist.

import {escapeSequences, unescape} from './bytes.js'
import {Problem} from './reader.js'

/** @import {Bytes} from './bytes.js' */
/** @import {Reader} from './reader.js' */

/**
 * @typedef {object} Scope the keys that a table reads
 * @property {Bytes[]} prefixes in order, and none begins with another
 * @property {Bytes[]} watched prefixes that also cover the keys that could match later
 * @property {number} revision the lowest one that was read to find the prefixes, or Infinity
 * @property {Problem} [refusal] why some keys that could match are left out
 */

/**
 * parts divides a filter before each escape sequence, and returns the bytes that each part can stand for.
 * @param {Bytes} filter
 */
function parts(filter) {
  const starts = [...filter.matchAll(escapeSequences)].map(match => match.index)
  const escaped = starts.map((start, i) => filter.slice(start, starts[i + 1]))
  return [[filter.slice(0, starts[0])], ...escaped.map(part => [part, unescape(part)])]
}

/** @type {(name: Bytes, filter: Bytes) => boolean} */
export function matches(name, filter) {
  let ends = [0]
  for (const part of parts(filter)) {
    const next = ends.flatMap(end => part.filter(bytes => name.startsWith(bytes, end)).map(bytes => end + bytes.length))
    ends = [...new Set(next)]
  }
  return ends.length > 0
}

/**
 * scopeOf finds the prefixes of the keys that match one of the filters, as far as the client may read them. It
 * throws the node's refusal if it may read none.
 * @param {Reader} reader @param {Bytes[]} filters
 * @returns {Promise<Scope>}
 */
export async function scopeOf(reader, ...filters) {
  let revision = Infinity
  if (filters.length === 1 && parts(filters[0]).length === 1) return {prefixes: filters, watched: filters, revision}
  /** @type {Bytes[][]} */
  const [used, watched] = [[], []]
  /** @type {Problem | undefined} */
  let refusal
  /** @type {(prefix: Bytes, rest: Bytes[][]) => Promise<void>} */
  async function follow(prefix, [part, ...rest]) {
    try {
      const list = await reader.list(prefix, '', 1)
      revision = Math.min(revision, list.revision)
      watched.push(prefix)
      if (list.keys.length === 0) return
      if (!part) used.push(prefix)
    } catch (error) {
      if (!(error instanceof Problem && error.status === 403)) throw error
      const own = error.prefixes().filter(own => own.startsWith(prefix))
      if (!part) used.push(...own)
      if (!part || own.length === 0) return void (refusal ??= error)
    }
    for (const bytes of part ?? []) await follow(prefix + bytes, rest)
  }
  for (const [[first], ...rest] of filters.map(parts)) await follow(first, rest)
  watched.push(...used)
  if (watched.length === 0) throw refusal
  return {prefixes: outermost(used), watched: outermost(watched), revision, refusal}
}

/** @param {Bytes[]} prefixes */
export const outermost = prefixes =>
  prefixes.toSorted().filter((prefix, i, all) => !all.slice(0, i).some(other => prefix.startsWith(other)))
