/**
 * overlaps draws the steps at which the lessons and challenges stop, and returns the labels that cover something.
 * @param {number} width
 * @param {number} height
 * @returns {Promise<{Covering: string[], Labels: number, Wanted: number}>} also how many lines and dots have a label, and should
 */
globalThis.overlaps = async (width, height) => {
  const {diagram} = await import('./diagram.js'), {load} = await import('./link.js')
  const box = document.body.appendChild(document.createElement('div')), result = {Covering: [], Labels: 0, Wanted: 0}
  for (const {name} of (await load('index.json')).groups.slice(0, 2).flatMap(g => g.runs)) {
    for (const {view} of (await load(`runs/${name}.json`)).steps.filter(s => !s.brief)) {
      box.innerHTML = diagram(view, width, height)
      const shapes = [...box.querySelectorAll('path, .dot, .halo, .message rect, text')].map(element => ({element, box: ink(element)}))
      for (const label of shapes.filter(s => s.element.matches('.event, .note, .label'))) {
        const covered = shapes.find(s => s !== label && covers(label.box, s))
        if (covered) result.Covering.push(`${name}/${view.time}: “${label.element.textContent}” covers ${covered.element.outerHTML}`)
      }
      result.Labels += box.querySelectorAll('.event:not(.request + *)').length
      result.Wanted += box.querySelectorAll(':is(.dot, .cause) > title').length
    }
  }
  box.remove()
  return result
}

/**
 * ink returns an element's bounding box, without the empty space above and below a text.
 * @param {SVGGraphicsElement} element
 */
function ink(element) {
  const {x, y, width, height} = element.getBBox(), space = element.matches('text') ? 2 : 0
  return new DOMRect(x, y + space, width, height - 2 * space)
}

/**
 * @param {DOMRect} label
 * @param {{element: SVGGeometryElement, box: DOMRect}} shape
 */
function covers(label, {element, box}) {
  const meets = ({x, y, width = 0, height = 0}) => x < label.right && x + width > label.left && y < label.bottom && y + height > label.top
  if (!meets(box)) return false
  if (!element.matches('path')) return true
  for (let along = element.getTotalLength(); along >= 0; along -= 3) {
    if (meets(element.getPointAtLength(along))) return true
  }
  return false
}
