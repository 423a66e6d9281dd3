// The row of guarantees below the diagram: which of them hold at a step, which are violated,
// and which are at risk. The text of a guarantee is its tooltip.

import {escape} from './svg.js'

export function guarantees(all, step) {
  const {violations = [], risks = []} = step, troubles = []
  for (const g of all) {
    const violation = violations.find(v => v.guarantee === g.name), risk = risks.find(v => v.guarantee === g.name)
    if (violation) troubles.push(violated(g, violation))
    else if (risk) troubles.push(endangered(g, risk))
  }
  if (troubles.length) return troubles.join('') + `<span>✓ ${all.length - troubles.length} others hold</span>`
  return innerWidth < 640 ? `✓ All ${all.length} guarantees hold` : all.map(g => `<span title="${escape(g.text)}">✓ ${escape(g.title)}</span>`).join('')
}

// firstTrouble returns a lesson's guarantee row: a violated guarantee, or else one at risk. It takes the first of
// the latest step that has any, because the heading and the text of that step describe the same one.
export function firstTrouble(all, {violations = [], risks = []}) {
  const troubles = violations.length ? violations : risks
  const first = troubles.find(v => v.found === troubles.at(-1).found)
  const guarantee = all.find(g => g.name === first?.guarantee)
  if (!guarantee) return ''
  const named = {title: `Guarantee “${guarantee.title}”`}
  return violations.length ? violated(named, first) : endangered(named, first)
}

// atRisk describes a risk in words.
export const atRisk = (all, risk) => `At risk: “${all.find(g => g.name === risk.guarantee).title}”. ${risk.text}`

const violated = (guarantee, violation) => item(guarantee, violation, '✕ ', 'violated at', 'bad')
const endangered = (guarantee, risk) => item(guarantee, risk, '! ', 'at risk since', 'risk')

function item(guarantee, {text, found, caused}, mark, state, kind) {
  const cause = caused ? `, caused at ${link(caused)}` : ''
  return `<span class="${kind}" title="${escape(text)}">${mark}${escape(guarantee.title)}: ${state} ${link(found)}${cause}</span>`
}

const link = step => `<button type="button" data-step="${step}">step ${step}</button>`
