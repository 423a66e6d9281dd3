// Keeps one page of a table up to date. It reads the page again after a change, instead of applying
// the change, so the page is right even if there are too many changes to read them all.

import {matches} from './filter.js'
import {Problem, Reader} from './reader.js'
import {isHidden} from './tables.js'

/** @import {Bytes} from './bytes.js' */
/** @import {Change} from './reader.js' */
/** @import {Page, Table} from './tables.js' */

/** @typedef {{from: number, to: number}} Gap revisions whose changes were not read */

// previewBytes is how much of a key or a value a row shows.
export const previewBytes = 120

const maxChanges = 30, waitSeconds = 2, shortestPause = 1000
// catchUpRequests is the number of responses after which the remaining changes are skipped.
const catchUpRequests = 3

export class Follower {
  /** @type {Page | undefined} */
  page
  /** @type {(Change | Gap)[]} the newest first */
  changes = []
  /** since is when the changes begin. */
  since = new Date()
  /** dropped is set if there were more changes than fit. */
  dropped = false
  /** @type {Error | undefined} why the page may be out of date */
  error
  /** live is set while the node confirms the page. */
  live = false
  /** confirmed is when it last did. */
  confirmed = new Date()

  #reader = new Reader()
  /** seen is the revision up to which the changes were read. */
  #seen = 0

  /** @param {Table} table @param {Bytes} prefix @param {Bytes} after */
  constructor(table, prefix, after) {
    this.table = table
    this.prefix = prefix
    this.after = after
  }

  /**
   * run calls show whenever there is news, until the signal ends it. It can be called again then.
   * @param {AbortSignal} signal @param {() => void} show
   */
  async run(signal, show) {
    const confirm = () => {
      signal.throwIfAborted()
      this.live = true
      this.error = undefined
      this.confirmed = new Date()
      show()
    }
    while (!signal.aborted) {
      this.#reader.signal = signal
      try {
        const began = performance.now()
        this.#reader.beginPage()
        const page = await this.table.read(this.#reader, this.prefix, this.after)
        if (!this.page) {
          this.#seen = page.revision
          this.since = new Date()
        }
        this.page = page
        this.confirmed = new Date()
        let changed = await this.#catchUp(page)
        confirm()
        // The pause grows with the work, to spare a busy node.
        await pause(Math.min(5 * shortestPause, Math.max(shortestPause, 2 * (performance.now() - began))))
        while (!changed && !signal.aborted) {
          changed = await this.#readChanges(waitSeconds, page)
          if (!changed) confirm()
        }
      } catch (error) {
        if (signal.aborted) return
        this.#fail(/** @type {Error} */ (error))
        show()
        await pause(shortestPause)
      }
    }
  }

  /**
   * remaining returns the time after which a session ends unless it is renewed, if it can be read.
   * @param {number} session
   */
  async remaining(session) {
    return (await this.#reader.session(session).catch(() => undefined))?.remaining
  }

  /**
   * catchUp reads the changes up to the revision of the page, or records a gap. It reports whether
   * there may be later ones.
   * @param {Page} page
   */
  async #catchUp(page) {
    for (let i = 0; i < catchUpRequests; i++) {
      const changed = await this.#readChanges(0, page)
      if (this.#seen >= page.revision) return changed
    }
    this.#skipTo(page.revision)
    return false
  }

  /**
   * readChanges reports whether there may be changes after the revision of the page.
   * @param {number} seconds @param {Page} page
   */
  async #readChanges(seconds, {revision, watched}) {
    try {
      const read = await this.#reader.changes(watched, this.#seen, seconds, previewBytes)
      this.#seen = read.changes.length > 0 ? read.revision : Math.max(read.revision, revision)
      this.#record(read.changes.filter(({key}) => matches(key, this.prefix) && !isHidden(key, this.prefix)))
      return read.changes.some(change => change.revision > revision)
    } catch (error) {
      if (!(error instanceof Problem && error.status === 410)) throw error
      this.#skipTo(Math.max(revision, error.revision)) // the node no longer has these changes
      return true
    }
  }

  /** @param {number} to */
  #skipTo(to) {
    this.#record([{from: this.#seen + 1, to}])
    this.#seen = to
  }

  /** @param {(Change | Gap)[]} changes the oldest first */
  #record(changes) {
    this.dropped ||= this.changes.length + changes.length > maxChanges
    this.changes = [...changes.slice(-maxChanges).reverse(), ...this.changes].slice(0, maxChanges)
  }

  /** @param {Error} error */
  #fail(error) {
    this.live = false
    this.error = error
    // The user may no longer see the data, or it is that of a cluster that was replaced.
    if (error instanceof Problem && [401, 403, 421].includes(error.status)) {
      this.page = undefined
      this.changes = []
      this.dropped = false
      this.#reader = new Reader()
    }
  }
}

/** @param {number} milliseconds */
const pause = milliseconds => new Promise(resolve => setTimeout(resolve, milliseconds))
