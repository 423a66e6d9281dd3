// Changes the address at most eight times per second. WebKit throws an error after 100 changes in
// ten seconds, which a held key would exceed.

let pending, pause

/**
 * setAddress shows a link in the address bar, unless a later call replaces it first. It adds nothing
 * to the history, so the browser's "Back" returns to the run or the page before.
 * @param {string | Promise<string>} link
 */
export async function setAddress(link) {
  const change = {from: location.href, link: ''}
  pending = change
  change.link = await link
  if (!pause) write()
}

/** keepAddress keeps a run in the history, before another replaces it. */
export function keepAddress() {
  write()
  history.pushState(null, '', location.href)
}

function write() {
  clearTimeout(pause)
  pause = undefined
  if (!pending?.link || pending.from !== location.href) return // the reader may have followed a link
  history.replaceState(null, '', pending.link)
  pending = undefined
  pause = setTimeout(write, 125)
}
