// Challenges: the reader reaches a goal from a given beginning. The recorded steps after the
// beginning are the shortest known solution, and stay hidden until the reader asks for them.

// begin hides the solution, unless a link leads into it.
export function begin(run, {step, moves}) {
  if (!run.challenge) return run
  const steps = step > run.start && !moves ? run.steps : run.steps.slice(0, run.start + 1)
  return {...run, steps, solution: run.steps.slice(run.start + 1)}
}

/** @param {any} run a challenge */
export const showsSolution = run => !run.moves && run.steps.length > run.start + 1

// progress describes how far the reader is at a step.
export function progress(run, at) {
  const taken = at - Math.min(run.start, run.branch ?? run.start) // the reader may branch before the beginning
  const steps = taken < 0 ? `It begins at step ${run.start}` :
    `${taken} ${taken === 1 ? 'step' : 'steps'}, shortest known: ${run.solution.length}`
  const text = `${run.title}. ${steps}.`, heading = !taken && run.origin.steps[at].heading
  if (!solved(run, at)) return {solved: false, text: `Challenge: ${text}`, explanation: run.intro, heading}
  return {solved: true, text: `Solved: ${text}`, explanation: run.solution.at(-1).text}
}

function solved(run, at) {
  const {view, violations = []} = run.steps[at]
  if (run.challenge.goal === 'two leaders') return view.servers.filter(s => s.up && s.role === 'leader').length > 1
  return violations.some(v => v.guarantee === run.challenge.goal)
}
