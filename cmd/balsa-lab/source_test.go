package main

import (
	"fmt"
	"testing"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"
)

// testSourcePane expects the deciding line once, without markup in its comment, and the values as
// a note. A student's code may be in any language.
func testSourcePane(t *testing.T, dir string) {
	level.Night(t)
	page := openLab(t, dir)
	for _, test := range []struct{ text, values, result, note string }{
		{"c.answer(leader, ok) // wait for the disk", "c.answer(n1, true)", "", "called with n1, true"},
		{"} else if term != c.term {", "} else if 2 != 4 {", "yes", "here, 2 != 4 is true"},
		{"case yes == need:", "case 1 == 2:", "no", "here, 1 == 2 is false"},
		{"if has(prev): # return if not", "if has(3):", "no", "here, has(3) is false"},
		{"return min(a, b)", "return min(1, 2)", "", "called with 1, 2"},
		{"return c.commitIndex", "return 3", "", "here, 3"},
		{"p.next = next", "p.next = 4", "", "here, p.next = 4"},
	} {
		got := browser.Evaluate[string](page, fmt.Sprintf(`import('./source.js').then(({source}) => {
			const pane = document.createElement('div')
			pane.innerHTML = source({decision: {highlighted: 0, lines: [{text: %q, values: %q, result: %q}]}}, {})
			return [...pane.querySelectorAll('.hit .text')].map(e => e.innerHTML) + pane.querySelector('.values')?.textContent
		})`, test.text, test.values, test.result))
		if want := test.text + "↳ " + test.note; got != want {
			t.Errorf("the pane shows %q, want %q", got, want)
		}
	}
}
