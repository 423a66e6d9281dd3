// Draws the runs that arrive on standard input, as JSON lines. Prints one image a line.
import {createInterface} from 'node:readline'
import {diagram} from '../../../../raft/view/diagram.js'

for await (const line of createInterface({input: process.stdin})) {
  for (const step of JSON.parse(line).steps) {
    for (const width of [342, 840]) console.log(diagram(step.view, width).replaceAll('\n', ' '))
  }
}
