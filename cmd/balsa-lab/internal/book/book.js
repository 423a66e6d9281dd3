// Lets the reader go through a figure step by step. A figure opens complete, as the text describes it.

const controls = `
  <div class="controls">
    <span class="sr" aria-live="polite"></span>
    <span class="count"></span>
    <button type="button" class="back">← Back</button>
    <button type="button" class="forward"></button>
  </div>`

/** @param {HTMLElement} figure */
function addControls(figure) {
  const steps = [.../** @type {NodeListOf<SVGGElement>} */ (figure.querySelectorAll('[data-step]'))]
  /** @param {string} selector */
  const part = selector => /** @type {HTMLElement} */ (figure.querySelector(selector))
  part('svg').insertAdjacentHTML('afterend', controls)
  const link = /** @type {HTMLAnchorElement} */ (part('figcaption a:last-of-type'))
  const last = steps.length - 1
  let at = last

  function show() {
    steps.forEach((step, i) => step.classList.toggle('later', i > at))
    part('.count').textContent = `${at + 1} of ${steps.length}`
    part('.forward').textContent = at === last ? 'From the start' : 'Step →'
    part('.back').ariaDisabled = String(at === 0) // a disabled button would lose the focus
  }
  /** @param {number} to */
  function move(to) {
    at = Math.max(0, Math.min(to, last))
    show()
    part('.sr').textContent = [...steps[at].querySelectorAll('text')].map(text => text.textContent).join(' ')
    link.hash = link.hash.replace(/\/\d+/, `/${steps[at].dataset.step}`)
  }
  part('.back').onclick = () => move(at - 1)
  part('.forward').onclick = () => move(at === last ? 0 : at + 1)
  figure.onkeydown = press => {
    const to = {ArrowLeft: at - 1, ArrowRight: at + 1}[press.key]
    if (to === undefined || press.altKey || press.ctrlKey || press.metaKey) return
    press.preventDefault()
    move(to)
  }
  show()
}

document.querySelectorAll('figure').forEach(figure => figure.classList.contains('steps') && addControls(figure))
// The buttons have moved the text below them.
if (location.hash && document.querySelector('figure')) document.getElementById(location.hash.slice(1))?.scrollIntoView()
document.body.dataset.ready = 'yes'
