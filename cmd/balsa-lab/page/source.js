// The source panel: the function that decided the last step, and its rule.

import {escape} from './svg.js'

// The longest function that is shown as a whole. Of longer ones, lines that did not run are
// folded, and so is what is far from the deciding line.
const whole = 14, around = 5

// The longest values that fit beside the code. Those of the deciding line are below it.
const beside = 16

// source returns the panel. It describes the rule that the mutant switches off, or that of the
// decision if there is no mutant. During a question, the code and the rule could give the answer away,
// so the panel shows only the switch of a rule that is off. A cause is the mutant's code, without values.
export function source({decision, cause, server}, rules, mutant, off, question) {
  const name = ruleOf(rules, mutant) ?? decision?.rule
  if (question) return '<h2>The code appears once you have answered.</h2>' + (off ? `<div class="rule"><div class="name">A rule is off.${control(name, off, off)}</div></div>` : '')
  const lines = decision ? code(decision, `Decided by ${server ? `<b>${escape(server)}</b>: ` : ''}`) :
    cause ? code(cause, 'The cause: ') : '<h2>No single line of code decided this step.</h2>'
  return lines + (rules[name] ? describe(name, rules[name], mutant, off) : '')
}

// ruleOf returns the name of the rule that a mutant switches off.
export const ruleOf = (rules, mutant) => Object.keys(rules).find(name => rules[name].mutants.some(m => m.name === mutant))

function code(decision, title) {
  const {lines, highlighted} = decision
  const shown = lines.map((l, i) => lines.length <= whole || i === 0 || Math.abs(i - highlighted) <= 2 || l.ran && Math.abs(i - highlighted) <= around)
  let out = '', folded = 0
  const fold = () => {
    if (folded) out += `<div class="idle"><span class="number"></span><span class="text">⋯ ${folded} ${folded === 1 ? 'line' : 'lines'}</span></div>`
    folded = 0
  }
  lines.forEach((l, i) => {
    if (!shown[i]) return folded++
    fold()
    out += line(l, i === highlighted)
  })
  fold()
  return `<h2>${title}<code>${escape(decision.function)}</code> in ${escape(decision.file)}</h2>` +
    `<div class="lines code">${out}</div>`
}

function line(l, hit) {
  const text = escape(l.text.trimStart().replaceAll('\t', '  ').replace(/ *\/\/ rule:.*/, '').replace(/ +\/\//, ' //'))
  const indent = `style="--indent: ${2 * l.text.match(/^\t*/)[0].length}"` // also for the rest of a wrapped line
  const change = {'+': 'added', '-': 'removed'}[l.change]
  const kind = [hit && 'hit', !l.ran && 'idle', change].filter(Boolean).join(' ')
  const values = hit ? '' : l.result || l.values || ''
  const value = values && values.length <= beside ? `<span class="value">${escape(values)}</span>` : ''
  const row = `<div class="${kind}"><span class="number">${change ? l.change.replace('-', '−') : l.number}</span><span class="text" ${indent}>${text}</span>${value}</div>`
  return hit && l.values ? row + `<p class="values" ${indent}>${explain(l)}</p>` : row
}

// explain turns a line's values into a note. Repeating the whole statement would look like a second line of code.
function explain({values, result}) {
  const expression = values.trim().replace(/^(} )?((else|if|elif|for|while|switch|case|return) )+|\s*[{:;]$/g, '')
  const passed = !result && expression.match(/^[\w.]+\(((?:[^()]|\([^()]*\))+)\)$/)?.[1]
  const verdict = result ? ` is <b>${result === 'yes'}</b>` : ''
  return `↳ ${passed ? 'called with' : 'here,'} <code>${escape(passed || expression)}</code>${verdict}`
}

function control(name, mutant, off) {
  return `<label>${off ? 'off' : 'on'} <input type="checkbox" role="switch" aria-label="Rule ${escape(name)}" value="${escape(mutant)}"${off ? '' : ' checked'}></label>`
}

function describe(name, rule, mutant, off) {
  const {name: value, why} = rule.mutants.find(m => m.name === mutant) ?? rule.mutants[0] ?? {}
  const text = rule.source.startsWith('§') ? 'https://raft.github.io/raft.pdf' : 'https://github.com/ongardie/dissertation'
  const cited = /^(§|thesis)/.test(rule.source) ? `<a href="${text}">${escape(rule.source)}</a>` : escape(rule.source === 'balsa' ? "balsa's own rule" : rule.source)
  return `<div class="rule"><div class="name"><code>${escape(name)}</code> ${cited}${value ? control(name, value, off) : ''}</div><h3>${escape(rule.text)}.</h3>` +
    (why ? `<p>Without this rule: ${escape(why)}</p>` : '') + '</div>'
}
