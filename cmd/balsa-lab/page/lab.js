// The lab: a run as a list of steps, and a reader who moves through it. Steps that were
// recorded are shown at once. Anything else is simulated: see engine.js.

import {describe, diagram} from './diagram.js'
import {escape, termClass} from './svg.js'
import {button, choices, event, outside} from './choices.js'
import {guarantees, latestViolation} from './guarantees.js'
import {legend, keys} from './legend.js'
import {selectMessage, showMessages} from './message.js'
import {ruleOf, source} from './source.js'
import {begin, progress, showsSolution} from './challenge.js'
import {load, readLink, words, writeLink} from './link.js'
import {simulate} from './engine.js'
import {actions, play} from './run.js'
import {keepAddress, setAddress} from './address.js'
import {keepFocus} from './focus.js'
import './click.js'

const $ = id => document.getElementById(id)
const index = await load('index.json').catch(error => {
  fail(error)
  return new Promise(() => {}) // nothing else works without the index
})
const course = index.groups.slice(0, 2).flatMap(g => g.runs) // the lessons, then the challenges

// run is the current run, at the number of the current step. mutant is the rule that is
// switched off, as the name of a mutant.
let run, at = 0, mutant = ''

// A lesson is calm: it shows only its words, the picture and the way forward, until the reader
// asks for the details. All other runs show everything.
let details = false
const lesson = () => index.groups[0].runs.findIndex(r => r.name === run.origin.name) + 1
const inLesson = () => lesson() > 0 && !run.moves
const calm = () => inLesson() && !details

// soon does something after everything before it is done. So quick key presses have the same
// effect as slow ones, although the simulator needs some time for each.
let last = Promise.resolve(), waiting = 0
function soon(action) {
  document.body.classList.toggle('busy', ++waiting)
  last = last.then(action).catch(error => run ? show(error) : fail(error))
    .finally(() => document.body.classList.toggle('busy', --waiting))
}

// act is like soon, for an action that needs a run. There is none if the first one has failed to load.
const act = action => soon(() => run && action())

// fail reports an error when there is no run to show it with.
function fail({message}) {
  $('heading').textContent = message
  $('text').textContent = ''
}

// follow opens the run that the address names. It reads the address at once, because an earlier action may change it.
function follow() {
  const link = readLink(index)
  link.catch(() => {}) // handled below, when its turn comes
  soon(async () => {
    try {
      await open(await link)
    } catch (error) {
      await open({origin: course[0].name}, Error(`${error.message} This is the first lesson.`))
    }
  })
}

// open shows what a link leads to, with an error about the part that it cannot show.
async function open(link, error) {
  const found = link.scenario ? {...await simulate(link.scenario, link.actions, ''), ...words(link.scenario)} :
    begin(await load(`runs/${link.origin}.json`), link)
  const origin = {...found, link: link.origin, hidden: link.hidden}
  const off = (origin.challenge ? origin.mutant : link.mutant) ?? ''
  if (link.mutant && link.mutant !== off) error = Error('The link changes a rule, but a challenge has its own rules.')
  await change(origin, off, link.moves).catch(failure => {
    if (origin.challenge) throw failure // with all rules, it may have no solution
    error = failure
    return change(origin, '', link.moves)
  })
  const end = run.steps.length - 1, step = link.step ?? (link.moves ? end : run.start ?? 0)
  if (step > end) error ??= Error(`The link leads to step ${step}, but this run ends at step ${end}.`)
  return go(step, error)
}

function visit(origin, step) {
  keepAddress()
  return open({origin, step})
}

async function change(origin, off, moves) {
  run = await play(origin, off, moves)
  mutant = off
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

// perform takes one step, even if a lesson takes several at once. If the run continues with the same
// one, nothing has to be simulated. Otherwise a new branch begins here, and replaces what followed.
async function perform(action) {
  if (!action) return
  const following = run.steps[at + 1]
  if (following?.view.step.action !== action) {
    if (following) keepAddress()
    await change(run.origin, mutant, [...actions(run.steps.slice(0, at + 1)), action])
  }
  return go(at + 1)
}

// switchOff repeats the run without a rule, or with all rules if the name is empty.
async function switchOff(name) {
  keepAddress()
  await change(run.origin, name, run.moves)
  return go(at)
}

// leaveBranch returns to the step at which the reader has left the origin.
async function leaveBranch() {
  const {origin, branch} = run
  keepAddress()
  await change(origin, origin.hidden ? mutant : '') // an exercise's mutant is a part of it
  return go(branch)
}

// breakRule switches off the rule of a lesson, and goes to the first step that goes wrong.
async function breakRule() {
  await switchOff(run.mutant)
  return go(run.steps.findIndex(s => s.heading))
}

// next takes the next recorded step. In a run of the reader's own, it delivers the oldest
// message.
const next = () => at + 1 < run.steps.length ? move(1) : perform(oldest())

const oldest = () => run.name && !run.challenge ? '' : choices(run.steps[at].view)[0]?.action

const asked = () => run.steps[at + 1]?.question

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
  const following = run.steps[at + 1], place = course.findIndex(r => r.name === run.origin.name)
  if (asked()) return following.answers.map(a => [a.text, () => answer(following, a)])
  if (challenge && following && showsSolution(run)) return [['Continue →', next]]
  if (challenge && !challenge.solved) return [['Show the solution', () => visit(run.link, run.start + 1)]]
  if (run.moves && !challenge) return [[`← Back to the ${lesson() ? 'lesson' : 'recorded run'}`, leaveBranch]]
  if (following) return calm() ? [['Continue →', next]] : []
  const list = [], after = place >= 0 && course[place + 1]
  if (run.name && run.mutant && !mutant) list.push(['See what breaks without this lesson’s rule', breakRule])
  const kind = index.groups[0].runs.includes(after) ? 'lesson' : 'challenge'
  if (after) list.push([`Next ${kind}: ${after.title} →`, () => visit(after.name)])
  return list
}

// offered are the functions of the buttons below the sentence.
let offered = []

// show draws the current step, with a remark about it. An error leaves the address as it is, so
// that a reload tries the link again.
async function show(remark = '') {
  keepFocus(() => draw(remark))
  showMessages($('message'), run.steps[at].view) // after the focus has moved, which selects another message
  drawDiagram()
  if (!remark.message) await setAddress(writeLink(run, at, mutant))
}

function title() {
  if (lesson()) return `${run.moves ? 'Your run from lesson' : 'Lesson'} ${lesson()}: ${run.title}`
  return run.moves && run.origin.name && !run.challenge ? `Your run from “${run.title}”` : run.title
}

function draw(remark) {
  const step = run.steps[at], {view} = step, following = run.steps[at + 1], question = asked()
  const violation = step.violations?.find(v => v.found === at)
  const challenge = run.challenge && progress(run, at)
  const outcome = !following && run.outcome, wrong = violation || outcome || mutant && step.heading
  const heading = outcome || challenge?.heading || (step.heading ?? violation?.title ?? view.step?.heading ?? run.title)
  const trouble = violation?.text ?? (outcome ? undefined : step.mistake) // an outcome describes it
  const unsolved = trouble && !challenge?.solved && 'That does not solve the challenge yet.'
  const text = challenge ? [trouble, unsolved, challenge.explanation].filter(Boolean).join(' ') :
    trouble ?? step.text ?? (!view.step || !following && (run.hidden || run.name && !mutant) ? run.intro : '')
  $('title').textContent = document.title = title()
  $('title').className = challenge ? 'repeated' : ''
  $('above').textContent = [remark.message ?? remark, calm() && mutant && ruleOff(), challenge?.text, question && `${heading} ${text}`].filter(Boolean).join(' ')
  $('above').className = remark.message ? 'bad' : ''
  $('heading').textContent = question ?? heading
  $('heading').className = wrong && !question ? 'bad' : ''
  $('text').textContent = question ? '' : text
  document.body.classList.toggle('calm', calm())
  document.body.classList.toggle('explains-indexes', run.origin.steps.some(s => s.text?.includes('nextIndex')))
  $('details').hidden = !inLesson()
  $('details').textContent = details ? 'Hide details' : 'Show code, legend and controls'
  showOffers(challenge)
  const shown = mutant && (step.heading || trouble) ? {...step, decision: step.changed, cause: run.off} : step
  $('source').innerHTML = run.hidden ? '<h2>The source is hidden, because you are looking for a bug in it.</h2>' :
    source(shown, index.rules, mutant || run.name && !following && run.mutant, mutant,
      question && !answered.has(question))
  $('source').querySelector('input')?.toggleAttribute('disabled', Boolean(run.challenge)) // its rules are a part of it
  // The course checks more than the simulator, so a failed run gets no check marks.
  $('guarantees').innerHTML = (calm() || outcome ? latestViolation : guarantees)(index.guarantees, step)
  showNext(view)
  $('share').textContent = 'Copy link'
  for (const id of ['runs', 'more']) $(id).togglePopover(false)
  $('count').textContent = `${at} of ${run.steps.length - 1}`
  $('back').ariaDisabled = at === 0 // a disabled button would lose the focus
  $('step').ariaDisabled = !following && !oldest()
  $('why').ariaDisabled = !view.step?.cause
  timeline()
}

function showOffers(challenge) {
  offered = offers(challenge)
  const main = calm() && !asked() || offered[0]?.[1] === next
  $('offers').innerHTML = (asked() ? '<span class="soft">Choose an answer:</span>' : '') +
    offered.map(([text], i) => button(text, `data-offer="${i}"${main && !i ? ' class="main"' : ''}`)).join('') +
    (challenge?.solved && !run.steps[at + 1] && !offered.length ? '<span>Next, find bugs in the source code: run <code>balsa exercise</code>.</span>' : '')
}

function drawDiagram() {
  const view = run.steps[at].view, box = $('diagram')
  box.textContent = '' // leaves the room that the rest of the page does not need
  const {clientWidth, clientHeight} = box
  const fill = () => box.innerHTML = diagram(view, Math.max(320, box.clientWidth), clientHeight || undefined)
  fill()
  if (box.clientWidth < clientWidth) fill() // a scroll bar has appeared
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

// visible returns the elements that a key may press: those that are shown, and that no popover can cover.
const visible = selector => document.querySelector(':popover-open') ? [] :
  [...document.querySelectorAll(selector)].filter(e => e.checkVisibility())

// choose takes the event that is shown with a number.
function choose(number) {
  const label = visible('[data-action] .number').find(e => +e.textContent === number)
  return perform(label?.closest('[data-action]').dataset.action)
}

function toggleRule() {
  const [input] = visible('#source input:enabled')
  return input && switchOff(mutant ? '' : input.value)
}

// pressed are the effects of keys.
const pressed = {
  ArrowRight: next, ' ': next, ArrowLeft: () => move(-1), Home: () => go(0), End: () => go(run.steps.length - 1),
  n: () => major(1), p: () => major(-1), w: () => calm() || why(), s: toggleRule, '?': () => $('keys').togglePopover(),
}

addEventListener('keydown', press => {
  const {key, target} = press
  if (press.ctrlKey || press.metaKey || press.altKey || target.closest('[popover], select') || key === ' ' && target.closest('button, input')) return
  const does = pressed[key] ?? (/^[1-9]$/.test(key) && (() => choose(+key)))
  if (!does) return
  press.preventDefault()
  if (!press.repeat || !waiting && key !== 's') act(does) // a held s would flood the history
})

addEventListener('click', ({target}) => {
  const {action, step, offer} = target.closest('[data-action], [data-step], [data-offer]')?.dataset ?? {}
  const does = action ? () => perform(action) : step ? () => go(+step) : offered[offer]?.[1], seen = run?.steps[at]
  if (does) act(() => run.steps[at] === seen && does()) // an earlier click may have replaced the button by then
})

for (const type of ['pointerover', 'focusin']) {
  addEventListener(type, ({target}) => selectMessage($('message'), target.closest?.('[data-action]')?.dataset.action))
}

$('runs').innerHTML = index.groups.map(g => `<section><h2>${escape(g.title)}</h2><ol>${g.runs.map(r => `<li><a href="#${r.name}">${escape(r.title)}</a></li>`).join('')}</ol></section>`).join('')
$('keys').innerHTML = keys()
$('legend').innerHTML = legend()
$('back').onclick = () => act(() => move(-1))
$('step').onclick = () => act(next)
$('why').onclick = () => act(why)
$('details').onclick = () => soon(() => {
  details = !details
  return show()
})
$('share').hidden = !navigator.clipboard
$('share').onclick = async () => {
  await navigator.clipboard.writeText(location.href)
  $('share').textContent = 'Copied'
}
$('source').onchange = () => act(toggleRule)
const footer = document.querySelector('footer') // on a phone, the choices stick to its top
new ResizeObserver(() => $('next').style.setProperty('--footer', footer.offsetHeight + 'px')).observe(footer)
addEventListener('resize', () => run && drawDiagram())
addEventListener('popstate', follow)
follow()
soon(() => document.body.dataset.ready = 'yes')
