// The symbols of the diagram, drawn by the same functions as the diagram itself.

import {disc} from './diagram.js'
import {entry} from './log.js'

const symbol = (text, drawing, width) => `<div><svg class="diagram" width="${width}" height="42" aria-hidden="true">${drawing}</svg>${text}</div>`

export function legend() {
  const states = [['in memory', {}], ['on disk', {durable: 3}], ['known to be<br> committed', {durable: 3, commit: 3}], ['applied', {durable: 3, commit: 3, applied: 3}]]
  const roles = [['down', {up: false}], ['follower', {role: 'follower', member: 'voter'}], ['candidate', {role: 'candidate'}], ['leader', {role: 'leader'}]]
  return '<h2 class="sr">Symbols</h2>' + states.map(([text, server]) => symbol(text, entry({index: 3, term: 2, text: ''}, server, 1, 1, 26), 28)).join('') +
    roles.map(([text, server]) => symbol(text, disc({up: true, term: 2, ...server}, 17, 19), 34)).join('') +
    '<p><b>Number</b> and colour: the term. Five colours repeat. <mark>Yellow</mark>: the last change. Dots: the leader’s matchIndex, ▸ its nextIndex. ' +
    '<b>start</b>: the first members. <b>no-op</b>: the empty entry of a new leader. <b>3/t2</b>: entry 3 of term 2.</p>'
}

export function keys() {
  const list = [['→ or space', 'the next step'], ['←', 'one step back'], ['1 to 9', 'choose the event with that number'], ['w', 'why? Go to the step that caused this one'],
    ['n, p', 'next, previous important step'], ['s', 'switch the rule off or on'], ['?', 'this list']]
  return `<dl>${list.map(([key, text]) => `<dt><kbd>${key}</kbd></dt><dd>${text}</dd>`).join('')}</dl>`
}
