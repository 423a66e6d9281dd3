// Changes the address at most eight times per second. WebKit throws an error after 100 changes in
// ten seconds, which a held key would exceed.

let pending, paused = false

/**
 * setAddress shows a link in the address bar, unless a later call replaces it first.
 * @param {string | Promise<string>} link
 * @param {boolean} push keeps the previous address behind the browser's button "back"
 */
export async function setAddress(link, push = false) {
  const from = location.href
  const change = {from, link: '', push: push || pending?.from === from && pending.push}
  pending = change
  change.link = await link
  if (!paused) write()
}

function write() {
  paused = false
  if (!pending?.link || pending.from !== location.href) return // the reader may have followed a link
  history[pending.push ? 'pushState' : 'replaceState'](null, '', pending.link)
  pending = undefined
  paused = true
  setTimeout(write, 125)
}
