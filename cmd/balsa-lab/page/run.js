// A run is an origin, which the lab has recorded or a link contains, with a mutant and the reader's
// moves. The page makes each run from these three, which its link has too, so a reload loses nothing.

import {simulate} from './engine.js'

/** @param {any[]} steps */
export const actions = steps => steps.slice(1).map(s => s.view.step.action)

/**
 * play returns a run. Its branch is the last step that it has in common with the origin.
 * @param {any} origin a Run of package lab
 * @param {string} mutant
 * @param {string[]} [moves] all actions from step 1 on, if they are not the origin's
 */
export async function play(origin, mutant, moves) {
  if (!mutant && !moves) return {...origin, origin}
  const own = moves && {name: '', outcome: '', scenario: origin.scenario.replace(`# ${origin.outcome}\n`, '# \n')}
  const run = {...origin, ...own, origin, moves}, recorded = actions(origin.steps)
  const {steps, off} = await simulate(run.scenario, moves ?? recorded, mutant)
  const branch = [...actions(steps), null].findIndex((action, i) => action !== recorded[i])
  const same = (step, i) => JSON.stringify(step.view) === JSON.stringify(origin.steps[i]?.view)
  const unchanged = [...steps.map(same), false].indexOf(false)
  const tell = (step, i) => mutant ? retell(step, origin.steps[i], mutant === origin.mutant, i <= unchanged) :
    origin.steps[i]
  return {...run, branch, off, steps: steps.map((step, i) => i > branch ? step : tell(step, i))}
}

// retell adds the author's words to a step without a rule. Most of them describe the result with the rule, but a
// lesson has headings for a run without its own rule. A question holds only if all steps before it are unchanged.
function retell(step, {question, answers, brief, broken}, ownRule, holds) {
  const violated = step.violations?.some(v => v.found === step.view.time)
  const asked = holds && {question, answers}
  return {...step, ...asked, brief: brief && !violated, heading: ownRule ? broken : undefined}
}
