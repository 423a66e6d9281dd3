// A double click acts once. The first click changes the page, so the second would press a button
// that the reader has not seen yet.
addEventListener('click', event => {
  if (event.detail !== 2) return
  event.preventDefault()
  event.stopPropagation()
}, {capture: true})
