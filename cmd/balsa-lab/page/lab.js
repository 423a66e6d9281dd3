// The lab: a run as a list of steps, and a reader who moves through it. Steps that were
// recorded are shown at once. Anything else is simulated: see engine.js.

import {describe, diagram} from './diagram.js'
import {escape, termClass} from './svg.js'
import {button, choices, event, outside} from './choices.js'
import {atRisk, firstTrouble, guarantees} from './guarantees.js'
import {legend, keys} from './legend.js'
import {selectMessage, showMessages} from './message.js'
import {ruleOf, source} from './source.js'
import {begin, progress} from './challenge.js'
import {load, readLink, words, writeLink} from './link.js'
import {simulate} from './engine.js'
import {setAddress} from './address.js'

const $ = id => document.getElementById(id)
const index = await load('index.json')
const course = index.groups.slice(0, 2).flatMap(g => g.runs) // the lessons, then the challenges

// run is the current run, at the number of the current step. mutant is the rule that is
// switched off, as the name of a mutant.
let run, at = 0, mutant = ''

// A lesson is calm: it shows only its words, the picture and the way forward, until the reader
// asks for the details. All other runs show everything.
let details = false
const inLesson = () => index.groups[0].runs.some(r => r.name === run.name)
const calm = () => inLesson() && !details

// soon does something after everything before it is done. So quick key presses have the same
// effect as slow ones, although the simulator needs some time for each.
let last = Promise.resolve(), waiting = 0
function soon(action) {
  document.body.classList.toggle('busy', ++waiting)
  last = last.then(action).catch(error => run && show(error)).finally(() => document.body.classList.toggle('busy', --waiting))
}

// follow opens the run that the address names. It reads the address at once, because an earlier action may change it.
function follow() {
  const link = readLink(index)
  link.catch(() => {}) // handled below, when its turn comes
  soon(async () => {
    try {
      await open(await link)
    } catch (error) {
      await open({run: course[0].name})
      await show(Error(`${error.message} This is the first lesson.`))
    }
  })
}

async function open(link) {
  if (link.run) run = begin(await load(`runs/${link.run}.json`))
  else run = {...await simulate(link.scenario, link.actions, ''), ...words(link.scenario), hidden: link.hidden}
  mutant = ''
  const end = run.steps.length - 1, step = link.step ?? run.start ?? 0
  await go(step, step > end && !run.challenge && Error(`The link leads to step ${step}, but this run ends at step ${end}.`))
  const off = run.challenge ? run.mutant : link.mutant
  if (off) await switchOff(off).catch(show)
}

function go(step, remark) {
  at = Math.max(0, Math.min(step, run.steps.length - 1))
  return show(remark)
}

// move goes one step forward or back. The steps of a lesson that belong together are passed at
// once.
function move(direction, remark) {
  let step = at + direction
  while (run.steps[step]?.brief) step += direction
  return go(step, remark)
}

const actions = steps => steps.slice(1).map(s => s.view.step.action)

// perform takes a step. If the recorded run continues with the same one, nothing has to be
// simulated. Otherwise a new branch begins here, and replaces what followed.
async function perform(action) {
  if (!action) return
  if (run.steps[at + 1]?.view.step.action === action) return move(1)
  const before = run.steps.slice(0, at + 1)
  const result = await simulate(run.scenario, [...actions(before), action], mutant)
  await setAddress(location.href, true) // the recorded run stays behind the browser's button "back"
  const from = run.name ? {name: run.name, at} : run.from
  const scenario = run.scenario.replace(`# ${run.outcome}\n`, '# \n'), title = run.challenge || run.hidden ? run.title : 'Your run'
  run = {...run, name: '', title, from, scenario, outcome: '', recorded: null, steps: [...before, ...result.steps.slice(before.length)]}
  return move(1)
}

// switchOff repeats the run without a rule, or with all rules if the name is empty.
async function switchOff(name) {
  const recorded = run.recorded ?? (mutant ? null : run.steps)
  const steps = !name && recorded || (await simulate(run.scenario, actions(run.steps), name)).steps.map((s, i) => retell(s, recorded?.[i], name))
  run = {...run, recorded, steps}
  mutant = name
  return go(at)
}

// retell adds the author's words to a step without a rule. Most of them describe the result with
// the rule, but the questions remain, and a lesson has headings for a run without its rule.
function retell(step, {question, answers, brief, broken} = {}, off) {
  const violated = step.violations?.some(v => v.found === step.view.time)
  return {...step, question, answers, brief: brief && !violated, heading: off === run.mutant ? broken : undefined}
}

// breakRule switches off the rule of a lesson, and goes to the first step that goes wrong.
async function breakRule() {
  await switchOff(run.mutant)
  return go(run.steps.findIndex(s => s.heading))
}

// solve continues a challenge with the shortest known solution.
async function solve() {
  const begun = run.steps.slice(0, run.start + 1)
  const result = await simulate(run.scenario, actions([...begun, ...run.solution]), mutant)
  run = {...run, steps: [...begun, ...result.steps.slice(begun.length)]}
  return go(run.start + 1)
}

// next takes the next recorded step. In a run of the reader's own, it delivers the oldest
// message.
const next = () => at + 1 < run.steps.length ? move(1) : perform(oldest())

const oldest = () => run.name && !run.challenge ? '' : choices(run.steps[at].view)[0]?.action

// asked returns the question about the next step, unless the author explains here what goes wrong
// without the rule.
const asked = () => mutant && run.steps[at].heading ? undefined : run.steps[at + 1]?.question

// A question hides its step's code until it is answered. If the reader goes back later, the code stays visible.
const answered = new Set()

// answer moves to the next step, and tells the reader whether the choice was right. If a rule
// is switched off, the lesson's answer may not hold, so the page only repeats the choice.
function answer({question, answers}, chosen) {
  answered.add(question)
  if (mutant) return move(1, `You predicted: ${chosen.text}.`)
  return move(1, `${chosen.right ? '✓ Right' : '✕ Not quite. The answer is'}: ${answers.find(a => a.right).text}.`)
}

// ruleOff reminds the reader of a missing rule, whose switch a calm lesson hides.
function ruleOff() {
  const rule = index.rules[ruleOf(index.rules, mutant)]
  return rule && !asked() ? `This rule is switched off: “${rule.text}.”` : 'A rule is switched off.'
}

// offers returns buttons below the sentence: the answers to a question, or what the reader can
// do next.
function offers(challenge) {
  const following = run.steps[at + 1], place = course.findIndex(r => r.name === (run.name || run.from?.name))
  if (asked()) return following.answers.map(a => [a.text, () => answer(following, a)])
  if (challenge && !challenge.solved) return [['Show the solution', solve]]
  if (run.from && !challenge) return [['← Back to the recorded run', () => open({run: run.from.name, step: run.from.at})]]
  if (following) return calm() ? [['Continue →', next]] : []
  const list = [], after = place >= 0 && course[place + 1]
  if (run.name && run.mutant && !mutant) list.push(['See what breaks without this lesson’s rule', breakRule])
  if (after) list.push([`Next ${index.groups[0].runs.includes(after) ? 'lesson' : 'challenge'}: ${after.title} →`, () => open({run: after.name})])
  return list
}

// offered are the functions of the buttons below the sentence.
let offered = []

// show draws the current step, with a remark about it.
async function show(remark = '') {
  const step = run.steps[at], {view} = step, following = run.steps[at + 1], question = asked()
  const violation = step.violations?.find(v => v.found === at), risk = step.risks?.find(v => v.found === at)
  const challenge = run.challenge && at >= run.start && progress(run, at)
  const outcome = !following && run.outcome, wrong = violation || outcome || mutant && step.heading
  const heading = outcome || challenge?.heading || (step.heading ?? violation?.title ?? view.step?.heading ?? run.title)
  const trouble = violation?.text ?? (risk && atRisk(index.guarantees, risk))
  const text = challenge ? [trouble, challenge.explanation].filter(Boolean).join(' ') :
    trouble ?? step.text ?? (!view.step || !following && (run.hidden || run.name && !mutant) ? run.intro : '')
  const lesson = course.findIndex(r => r.name === run.name) + 1
  $('title').textContent = document.title = lesson && !run.challenge ? `Lesson ${lesson}: ${run.title}` : run.title
  $('above').textContent = [remark.message ?? remark, calm() && mutant && ruleOff(), challenge?.text, question && `${heading} ${text}`].filter(Boolean).join(' ')
  $('above').className = remark.message ? 'bad' : ''
  $('heading').textContent = question ?? heading
  $('heading').className = wrong && !question ? 'bad' : ''
  $('text').textContent = question ? '' : text
  document.body.classList.toggle('calm', calm())
  document.body.classList.toggle('explains-indexes', (run.recorded ?? run.steps).some(s => s.text?.includes('nextIndex')))
  $('details').hidden = !inLesson()
  $('details').textContent = details ? 'Hide details' : 'Show code, legend and controls'
  showOffers(challenge)
  $('source').innerHTML = run.hidden ? '<h2>The source is hidden, because you are looking for a bug in it.</h2>' :
    source(step, index.rules, mutant || run.name && !following && run.mutant, mutant, question && !answered.has(question))
  $('source').querySelector('input')?.toggleAttribute('disabled', Boolean(run.challenge)) // its rules are a part of it
  $('guarantees').innerHTML = (calm() ? firstTrouble : guarantees)(index.guarantees, step)
  showNext(view)
  showMessages($('message'), view)
  drawDiagram()
  $('share').textContent = 'Copy link'
  for (const id of ['runs', 'more']) $(id).togglePopover(false)
  $('count').textContent = `${at} of ${run.steps.length - 1}`
  $('back').disabled = at === 0
  $('step').disabled = !following && !oldest()
  $('why').disabled = !view.step?.cause
  timeline()
  await setAddress(writeLink(run, at, mutant))
}

function showOffers(challenge) {
  const row = $('offers'), focused = row.contains(document.activeElement), main = calm() && !asked()
  offered = offers(challenge)
  row.innerHTML = (asked() ? '<span class="soft">Choose an answer:</span>' : '') +
    offered.map(([text], i) => button(text, `data-offer="${i}"${main && !i ? ' class="main"' : ''}`)).join('') +
    (challenge?.solved && !run.steps[at + 1] && !offered.length ? '<span>Next, find bugs in the source code: run <code>balsa exercise</code>.</span>' : '')
  // The focused button is gone. No answer gets the focus, or one Enter too many would choose it.
  if (focused) (row.querySelector('.main') ?? row).focus()
}

function drawDiagram() {
  const view = run.steps[at].view, box = $('diagram')
  box.textContent = '' // leaves the room that the rest of the page does not need
  box.innerHTML = diagram(view, Math.max(320, box.clientWidth), box.clientHeight || undefined)
  $('servers').innerHTML = view.servers.map(s => `<li>${escape(describe(s))}</li>`).join('')
}

function showNext(view) {
  const possible = choices(view), others = outside(view), few = innerWidth < 640 ? 2 : 3
  $('next').innerHTML = '<span class="soft">Choose:</span>' + possible.slice(0, few).map((c, i) => event(c, i + 1)).join('') +
    event(others[0][0]) + button('more …', 'popovertarget="more"')
  $('more').innerHTML = [possible.slice(few), ...others].filter(list => list.length).map(list => `<div class="row">${list.map(c => event(c)).join('')}</div>`).join('')
}

function timeline() {
  const found = new Set(run.steps.flatMap(s => s.violations ?? []).map(v => v.found))
  $('timeline').innerHTML = run.steps.slice(1).map((s, i) => {
    const term = Math.max(...s.view.servers.filter(x => x.up).map(x => x.term), 0)
    const kind = [termClass(term), s.view.step.major && 'major', i + 1 > at && 'future', i + 1 === at && 'now', found.has(i + 1) && 'violation']
    return `<i class="${kind.filter(Boolean).join(' ')}" data-step="${i + 1}" title="${asked() && i >= at ? '' : escape(s.view.step.heading)}"></i>`
  }).join('')
  const slider = {valuemin: 0, valuemax: run.steps.length - 1, valuenow: at, valuetext: run.steps[at].view.step?.heading ?? 'the beginning'}
  for (const name in slider) $('timeline').setAttribute('aria-' + name, slider[name])
}

// major goes to the next important step in a direction.
function major(direction) {
  let step = at, passed
  do passed = run.steps[step += direction]
  while (passed?.view.step && !passed.view.step.major && !passed.violations?.some(v => v.found === step))
  return go(step)
}

function why() {
  const {cause} = run.steps[at].view.step ?? {}
  if (cause) return go(cause, `Step ${at} happened because of this one:`)
}

// pressed are the effects of keys.
const pressed = {
  ArrowRight: next, ' ': next, ArrowLeft: () => move(-1), Home: () => go(0), End: () => go(run.steps.length - 1),
  n: () => major(1), p: () => major(-1), w: why, s: () => $('source').querySelector('input')?.click(), '?': () => $('keys').togglePopover(),
}

addEventListener('keydown', press => {
  const {key, target} = press
  if (press.ctrlKey || press.metaKey || press.altKey || target.closest('[popover], select') || key === ' ' && target.closest('button, input')) return
  const does = pressed[key] ?? (/^[1-9]$/.test(key) && (() => perform(choices(run.steps[at].view)[key - 1]?.action)))
  if (!does) return
  press.preventDefault()
  if (!press.repeat || !waiting) soon(does)
})

addEventListener('click', ({target}) => {
  const {action, step, offer} = target.closest('[data-action], [data-step], [data-offer]')?.dataset ?? {}
  if (action) soon(() => perform(action))
  if (step) soon(() => go(+step))
  if (offer) soon(offered[offer][1])
})

for (const type of ['pointerover', 'focusin']) {
  addEventListener(type, ({target}) => selectMessage($('message'), target.closest?.('[data-action]')?.dataset.action))
}

$('runs').innerHTML = index.groups.map(g => `<section><h2>${escape(g.title)}</h2><ol>${g.runs.map(r => `<li><a href="#${r.name}">${escape(r.title)}</a></li>`).join('')}</ol></section>`).join('')
$('keys').innerHTML = keys()
$('legend').innerHTML = legend()
$('back').onclick = () => soon(() => move(-1))
$('step').onclick = () => soon(next)
$('why').onclick = () => soon(why)
$('details').onclick = () => soon(() => {
  details = !details
  return show()
})
$('share').hidden = !navigator.clipboard
$('share').onclick = async () => {
  await navigator.clipboard.writeText(location.href)
  $('share').textContent = 'Copied'
}
$('source').onchange = event => soon(() => switchOff(event.target.checked ? '' : event.target.value))
addEventListener('resize', () => run && drawDiagram())
addEventListener('popstate', follow)
follow()
soon(() => document.body.dataset.ready = 'yes')
