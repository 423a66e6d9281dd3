// Each step replaces most buttons. If one of them had the focus, its successor gets it.

// The successors, in order of preference. None is an answer or a crash, which one Enter too many would choose.
const successors = {
  offers: ['#offers .main', '#offers:has(button)'],
  next: ['#next button:has(.number)', '#next [popovertarget]'],
  more: ['#next [popovertarget]'],
  source: ['#source input:enabled'],
  guarantees: ['#guarantees button'],
  runs: ['[popovertarget=runs]'],
}

/** @param {() => void} draw */
export function keepFocus(draw) {
  const focused = document.activeElement, part = focused?.closest('[id]')?.id
  draw()
  if (!part || focused.checkVisibility()) return
  const candidates = [...successors[part] ?? [], '#timeline'].map(selector => document.querySelector(selector))
  candidates.find(element => element?.checkVisibility()).focus({preventScroll: true})
}
