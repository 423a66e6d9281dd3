// Finds places for labels where they cover no line, dot or other label.

import {text} from './svg.js'

/** @typedef {number[]} Point x and y */
/** @typedef {{from: Point, to: Point, margin: number}} Obstacle a line or a point, and the distance to keep from it */

const halfHeight = 6

/**
 * labelWidth estimates the width for a wide font, because the renderer cannot measure text.
 * @param {string} label
 */
export const labelWidth = label => [...label].reduce((sum, c) => sum + (/[ fijlrt:.-]/.test(c) ? 4.3 : /[mw=✓]/.test(c) ? 11 : 7.2), 0)

/**
 * nearDot returns centres for a label above or below a dot, best first.
 * @param {string} label
 * @param {Point} dot
 */
export function nearDot(label, [x, y]) {
  const reach = labelWidth(label) / 2 + 14
  return [0, 0.2, 0.4, 0.6, 0.8, 1].flatMap(part => [-18, 18, -13, 13].flatMap(dy => [[x - part * reach, y + dy], [x + part * reach, y + dy]]))
}

/**
 * besideLine returns centres for a label left or right of a line, best first.
 * @param {string} label
 * @param {Point} from
 * @param {Point} to
 */
export function besideLine(label, from, to) {
  const dx = to[0] - from[0], dy = to[1] - from[1]
  if (!dy) return []
  const reach = labelWidth(label) / 2 + 3 + (halfHeight + 2) * Math.abs(dx / dy)
  return [0.5, 0.42, 0.58, 0.35, 0.65, 0.28, 0.72, 0.2, 0.8, 0.12, 0.88].flatMap(t => [reach, -reach].map(side => [from[0] + t * dx + side, from[1] + t * dy]))
}

/**
 * place draws a label at the first free centre, and adds it to the obstacles. If none is free, it draws nothing.
 * @param {string} label
 * @param {string} kind its classes
 * @param {Point[]} centres
 * @param {Obstacle[]} obstacles
 */
export function place(label, kind, centres, obstacles) {
  const half = labelWidth(label) / 2
  const free = centres.find(centre => !obstacles.some(o => crosses(o, centre, [half, halfHeight])))
  if (!free) return ''
  const [x, y] = free
  obstacles.push({from: [x - half, y], to: [x + half, y], margin: halfHeight + 1})
  return text(x, y + 4, label, kind, 'middle')
}

/**
 * crosses reports whether a part of the obstacle remains after clipping it to a box.
 * @param {Obstacle} obstacle
 * @param {Point} centre
 * @param {Point} half of the box's width and height
 */
function crosses({from, to, margin}, centre, half) {
  const [x, y] = [0, 1].map(i => [-1, 1].map(side => (centre[i] + side * (half[i] + margin) - from[i]) / (to[i] - from[i])))
  return Math.max(0, Math.min(...x), Math.min(...y)) < Math.min(1, Math.max(...x), Math.max(...y))
}
