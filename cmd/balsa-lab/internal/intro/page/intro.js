// Chapter 0: plays the recorded steps of the story, and after the last one runs a live cluster.
// The address ends with the number of the step.

/** @import {Frame} from './frame.js' */
import {$, fill} from './frame.js'
import {act, drawTools, load} from './live.js'
import {drawLogs} from './logs.js'
import {drawRing, moveRing} from './ring.js'
// @ts-expect-error: the path is that in the built site, whose top folder has the lab's files.
import {setAddress} from '../../address.js'
import '../../click.js'

/** @type {{section: string, sentence: string, frames: Frame[]}[]} */
const story = await (await fetch(new URL('story.json', import.meta.url))).json()
const sections = [...story.map(s => s.section), 'Your turn']
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')
const millisecondsPerTick = 110, speeds = [1, 2, 4, 0.5]

// at is the current step, and time the ticks since it began. After the story, at is story.length.
let at = 0, time = 0, playing = false, speed = 1
/** @type {Frame} */
let frame = story[0].frames[0]

const isLive = () => at === story.length
const lastTick = () => isLive() ? Infinity : story[at].frames.length - 1

/** @param {number} step */
async function go(step) {
  const focusOnNext = document.activeElement === $('next'), focusInLive = document.activeElement?.closest('#tools, #servers, #controls a')
  at = Math.max(0, Math.min(step, story.length))
  setAddress(at ? `#${at + 1}` : location.pathname)
  drawNavigation()
  if (!isLive()) {
    if (focusInLive || reducedMotion.matches && document.activeElement === $('pause')) $('next').focus()
    fill($('sentence'), story[at].sentence)
    return replay()
  }
  play(false) // shows the button, which reduced motion hides during the story
  if (focusOnNext) $('pause').focus()
  fill($('sentence'), 'The cluster is starting …')
  await load().then(() => isLive() && begin(), fail)
}

function replay() {
  time = reducedMotion.matches ? lastTick() : 0
  draw(story[at].frames[time])
  play(time < lastTick())
}

function begin() {
  time = 0
  $('tools').hidden = false
  play(true)
  perform('begin')
}

/**
 * perform changes the live cluster.
 * @param {string} action
 */
function perform(action, server = 0) {
  try {
    const next = act(action, server)
    fill($('sentence'), next.sentence)
    draw(next)
    drawTools(next)
  } catch (error) {
    fail(/** @type {Error} */ (error))
  }
}

/** @param {Error} error */
function fail({message}) {
  $('tools').hidden = true
  play(false)
  fill($('sentence'), '')
  $('sentence').textContent = `${message[0].toUpperCase()}${message.slice(1)}.`
}

/** @param {Frame} next */
function draw(next) {
  frame = next
  drawRing(frame, isLive())
  moveRing(frame, 0)
  drawLogs(frame)
  fill($('outcomes'), isLive() ? (frame.clients ?? []).map(c => `${c.command}: ${c.state}.`).join(' ') : '')
}

function drawNavigation() {
  fill($('section'), sections[at])
  fill($('sections'), [...new Set(sections)].map(name => `<a href="#${sections.indexOf(name) + 1}"><span class="marks">${
    '<i></i>'.repeat(sections.filter(s => s === name).length)}</span><span class="title">${name}</span></a>`).join(''))
  $('sections').querySelectorAll('i').forEach((mark, i) => mark.classList.toggle('passed', i <= at))
  for (const link of $('sections').children) link.ariaCurrent = link.textContent === sections[at] ? 'step' : null
  $('back').ariaDisabled = String(at === 0)
  $('next').hidden = isLive()
  $('onward').hidden = $('lab').hidden = !isLive()
  $('tools').hidden = true
}

/** @param {boolean} on */
function play(on) {
  const resumes = on && !playing
  playing = on
  document.body.classList.toggle('playing', on)
  $('pause').textContent = on ? 'Pause' : time < lastTick() ? 'Play' : 'Replay'
  $('pause').hidden = reducedMotion.matches && !isLive()
  if (resumes) {
    cancelAnimationFrame(request)
    request = requestAnimationFrame(now => animate(now, now))
  }
}

let request = 0

/**
 * @param {number} now
 * @param {number} before
 */
function animate(now, before) {
  if (!playing) return
  // A hidden page gets no calls. The limit keeps it from making up for that time.
  const ticks = Math.min(now - before, 250) / millisecondsPerTick * (isLive() ? speed : 1), passed = Math.floor(time)
  time = Math.min(time + ticks, lastTick())
  for (let tick = passed + 1; tick <= time && playing; tick++) {
    if (isLive()) perform('tick')
    else draw(story[at].frames[tick])
  }
  moveRing(frame, time % 1)
  if (time === lastTick()) play(false)
  request = requestAnimationFrame(next => animate(next, now))
}

/** @param {Event} event */
function toggleServer({target}) {
  const id = Number(/** @type {Element} */ (target).closest('[data-server]')?.getAttribute('data-server'))
  if (id && !$('tools').hidden) perform(frame.servers[id - 1].role === 'crashed' ? 'start' : 'crash', id)
}

/** @param {number} next */
function setSpeed(next) {
  speed = next
  $('speed').textContent = `Speed ${speed}×`
}

const follow = () => go((parseInt(location.hash.slice(1)) || 1) - 1)

$('sections').onclick = event => {
  const link = /** @type {Element} */ (event.target).closest('a')
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return
  event.preventDefault() // the link would add to the browser's history
  go(Number(link.hash.slice(1)) - 1)
}
$('back').onclick = () => at > 0 && go(at - 1)
$('next').onclick = () => go(at + 1)
$('pause').onclick = () => isLive() && $('tools').hidden ? go(at) : time < lastTick() ? play(!playing) : replay()
$('again').onclick = begin
$('speed').onclick = () => setSpeed(speeds[(speeds.indexOf(speed) + 1) % speeds.length])
$('network').onclick = () => perform(frame.cutOff ? 'heal' : 'split')
$('writes').onclick = ({target}) => {
  const id = Number(/** @type {HTMLElement} */ (target).dataset.write)
  if (id) perform('write', id)
}
$('servers').onclick = toggleServer
$('servers').onkeydown = event => {
  if (event.key !== 'Enter' && event.key !== ' ') return
  event.preventDefault()
  toggleServer(event)
}
addEventListener('keydown', ({key, altKey, ctrlKey, metaKey}) => {
  const step = at + (key === 'ArrowRight' ? 1 : key === 'ArrowLeft' ? -1 : 0)
  if (step !== at && sections[step] && !altKey && !ctrlKey && !metaKey) go(step)
})
addEventListener('hashchange', follow)
setSpeed(1)
await follow()
document.body.dataset.ready = 'yes'
