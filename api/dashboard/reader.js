// The requests for keys, values and changes. They only read, and each response is bounded.

import {fromArray, fromText, percentEncode, toText, unquote} from './bytes.js'

/** @import {Bytes} from './bytes.js' */
/** @typedef {{key: Bytes, revision: number, session: number}} Listed session is 0 if there is none */
/** @typedef {Listed & {value: Bytes, size: number}} Item value is only the beginning if size is larger */
/** @typedef {{key: Bytes, revision: number, value: Bytes, kind: 'put' | 'deleted' | 'expired'}} Change */
/** @typedef {{key?: string, key_base64?: string, value?: string, value_base64?: string}} KeyValue */

// maxValue is how much of a value is shown, in bytes. Reading stops beyond it.
export const maxValue = 16 << 10

const timeout = 10e3, parallelReads = 4
// maxPreload is how much of a list with values is read, in bytes.
const maxPreload = 128 << 10

/** Problem is an error that the node has reported. */
export class Problem extends Error {
  /** @param {number} status @param {{detail?: string, revision?: number}} body */
  constructor(status, body) {
    super(body.detail ?? `the response has the status ${status}`)
    this.status = status
    /** revision is where the changes begin that the node still has, if the status is 410. */
    this.revision = body.revision ?? 0
  }

  /** prefixes returns those that a node names when it refuses a limited client. */
  prefixes() {
    const named = this.status === 403 && /^.*each node; it has (.*)$/s.exec(this.message)
    return named ? [...named[1].matchAll(/"((?:[^"\\]|\\.)*)"/g)].map(match => unquote(match[1])) : []
  }
}

/** ProxyError is a response that does not come from a node. Its status means nothing about keys or rights. */
export class ProxyError extends Error {}

/** @param {Response} response */
export function requireNode({headers, status}) {
  if (!headers.has('Balsa-Node')) throw new ProxyError(`a proxy responds with status ${status}`)
}

/** @type {(pair: KeyValue) => Bytes} */
const keyOf = pair => pair.key ? fromText(pair.key) : atob(pair.key_base64 ?? '')

/**
 * valueOf returns the beginning of a value: more than length bytes, if it has more.
 * @type {(pair: KeyValue, length: number) => Bytes}
 */
const valueOf = (pair, length) => pair.value ? fromText(pair.value.slice(0, length + 2)) : atob((pair.value_base64 ?? '').slice(0, 4 * length))

/** @type {(item: KeyValue & {revision: number, session?: number}) => Item} */
function itemOf(item) {
  const size = item.value ? new Blob([item.value]).size : atob(item.value_base64 ?? '').length
  return {key: keyOf(item), revision: item.revision, session: item.session ?? 0, value: valueOf(item, maxValue), size}
}

/** Reader reads from the cluster that responds first, because revisions have no meaning in another. */
export class Reader {
  /** signal cancels the requests. */
  signal = new AbortController().signal
  #cluster = ''
  /** @type {Map<Bytes, Item>} the values that were read for the previous page */
  #known = new Map()
  /** @type {Map<Bytes, Item>} those for this page */
  #used = new Map()
  /** @type {Map<number, string>} the ttls that were read last, by session */
  #ttls = new Map()

  /** @param {string} path */
  async #get(path) {
    const headers = new Headers(), token = sessionStorage.getItem('token')
    if (token) headers.set('Authorization', 'Bearer ' + token)
    if (this.#cluster) headers.set('Balsa-Cluster', this.#cluster)
    const response = await fetch(path, {headers, cache: 'no-store', signal: AbortSignal.any([this.signal, AbortSignal.timeout(timeout)])})
    requireNode(response)
    // A proxy can replace the body of a node's error with its own page.
    if (!response.ok) throw new Problem(response.status, await response.json().catch(() => ({})))
    this.#cluster ||= response.headers.get('Balsa-Cluster') ?? ''
    return response
  }

  /**
   * list returns keys without their values.
   * @param {Bytes} prefix @param {Bytes} after @param {number} limit
   * @returns {Promise<{revision: number, keys: Listed[], more: boolean}>}
   */
  async list(prefix, after, limit) {
    const response = await this.#get(`api/kv?prefix=${percentEncode(prefix)}&after=${percentEncode(after)}&limit=${limit}&values=false&sessions=true`)
    const page = await response.json()
    return {revision: page.revision, more: Boolean(page.next), keys: page.items.map(item => ({key: keyOf(item), revision: item.revision, session: item.session ?? 0}))}
  }

  /** beginPage forgets the values that the previous page did not need. */
  beginPage() {
    this.#known = this.#used
    this.#used = new Map()
  }

  /** @param {Listed} listed */
  #cached({key, revision}) {
    return [this.#used.get(key), this.#known.get(key)].find(item => item?.revision === revision)
  }

  /**
   * preload reads the values of a list in one request, unless they are large or few of them are needed.
   * @param {Bytes} prefix @param {Bytes} after @param {number} limit @param {Listed[]} needed
   */
  async preload(prefix, after, limit, needed) {
    if (needed.filter(listed => !this.#cached(listed)).length <= parallelReads) return
    const query = `prefix=${percentEncode(prefix)}&after=${percentEncode(after)}&limit=${limit}&sessions=true`
    const response = await this.#get('api/kv?' + query)
    const body = await readBeginning(response, maxPreload)
    if (body.length > maxPreload) return
    for (const item of JSON.parse(toText(body)).items) this.#known.set(keyOf(item), itemOf(item))
  }

  /**
   * items adds the values to keys, and omits the keys that do not exist at this revision or later.
   * It reads only the values that have changed since the previous page.
   * @param {Listed[]} keys @param {number} revision
   */
  async items(keys, revision) {
    /** @type {Map<Bytes, Item>} */
    const found = new Map()
    await inParallel(keys, async listed => {
      const item = this.#cached(listed) ?? await this.#item(listed.key, revision)
      if (!item) return
      found.set(listed.key, item)
      this.#used.set(listed.key, item)
    })
    return found
  }

  /**
   * @param {Bytes} key @param {number} revision
   * @returns {Promise<Item | undefined>}
   */
  async #item(key, revision) {
    const recency = `consistency=stale&min_revision=${revision}`
    if (key === '.' || key === '..') { // a browser removes these from a path
      const [item] = (await (await this.#get(`api/kv?prefix=${key}&limit=1&sessions=true&${recency}`)).json()).items
      return item?.key === key ? itemOf(item) : undefined
    }
    try {
      const response = await this.#get(`api/kv/${percentEncode(key)}?${recency}`)
      const value = await readBeginning(response, maxValue)
      /** @type {(name: string) => number} */
      const header = name => Number(response.headers.get(name)?.replace(/\D/g, '') ?? 0)
      return {key, revision: header('ETag'), session: header('Balsa-Session'), value, size: value.length > maxValue ? header('Content-Length') || Infinity : value.length}
    } catch (error) {
      if (error instanceof Problem && error.status === 404) return undefined
      throw error
    }
  }

  /**
   * session returns nothing if the session has ended, or belongs to another limited client.
   * @param {number} id
   * @returns {Promise<{ttl: string, remaining: string} | undefined>}
   */
  async session(id) {
    try {
      return await (await this.#get(`api/sessions/${id}`)).json()
    } catch (error) {
      if (error instanceof Problem && [403, 404, 410].includes(error.status)) return undefined
      throw error
    }
  }

  /**
   * ttls returns the ttls of sessions. They never change, so it reads only those of new sessions.
   * @param {number[]} sessions
   */
  async ttls(sessions) {
    /** @type {Map<number, string>} */
    const found = new Map()
    await inParallel(new Set(sessions), async id => {
      if (id) found.set(id, this.#ttls.get(id) ?? (await this.session(id))?.ttl ?? 'unknown')
    })
    return this.#ttls = found
  }

  /**
   * changes returns the next changes, with at least length bytes of each value. Unlike a stream, which
   * a node fills as fast as clients write, this leaves the pace to the page.
   * @param {Bytes[]} prefixes @param {number} after @param {number} seconds how long to wait for one @param {number} length
   * @returns {Promise<{revision: number, changes: Change[]}>}
   */
  async changes(prefixes, after, seconds, length) {
    const response = await this.#get(`api/watch?${prefixes.map(p => `prefix=${percentEncode(p)}&`).join('')}after=${after}&wait=${seconds}s`)
    const {revision, changes = []} = await response.json()
    return {revision, changes: changes.map(c => ({key: keyOf(c), revision: c.revision, value: valueOf(c, length), kind: c.expired ? 'expired' : c.deleted ? 'deleted' : 'put'}))}
  }
}

/**
 * @template T
 * @param {T[] | Set<T>} all @param {(one: T) => Promise<void>} read
 */
async function inParallel(all, read) {
  const queue = all.values()
  await Promise.all(Array.from({length: parallelReads}, async () => {
    for (const one of queue) await read(one)
  }))
}

/**
 * readBeginning returns the body, or its first length + 1 bytes.
 * @param {Response} response @param {number} length
 */
async function readBeginning(response, length) {
  const body = response.body?.getReader()
  let bytes = ''
  while (body && bytes.length <= length) {
    const {value} = await body.read()
    if (!value) return bytes
    bytes += fromArray(value.subarray(0, length + 1 - bytes.length))
  }
  await body?.cancel()
  return bytes
}
