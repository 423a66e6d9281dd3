// The row of guarantees below the diagram: which of them hold at a step, and which are violated.
// The text of a guarantee is its tooltip.

import {escape} from './svg.js'

export function guarantees(all, {violations = []}) {
  const first = g => violations.find(v => v.guarantee === g.name)
  const troubles = all.filter(first).map(g => violated(g.title, first(g)))
  if (troubles.length) return troubles.join('') + `<span>✓ ${all.length - troubles.length} others hold</span>`
  return innerWidth < 640 ? `✓ All ${all.length} guarantees hold` : all.map(g => `<span title="${escape(g.text)}">✓ ${escape(g.title)}</span>`).join('')
}

// latestViolation returns a lesson's guarantee row. It takes the first violation of the latest step that has any,
// because the heading and the text of that step describe the same one.
export function latestViolation(all, {violations = []}) {
  const first = violations.find(v => v.found === violations.at(-1).found)
  return first ? violated(`Guarantee “${all.find(g => g.name === first.guarantee).title}”`, first) : ''
}

function violated(title, {text, found, caused}) {
  const cause = caused ? `, caused at ${link(caused)}` : ''
  return `<span class="bad" title="${escape(text)}">✕ ${escape(title)}: violated at ${link(found)}${cause}</span>`
}

const link = step => `<button type="button" data-step="${step}">step ${step}</button>`
