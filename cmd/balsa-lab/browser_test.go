package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"
	"balsa/raft/sim"

	"github.com/chromedp/chromedp/kb"
)

// openLab serves the lab, and opens its first lesson.
func openLab(t *testing.T, dir string) *browser.Page {
	t.Helper()
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	page := browser.Open(t, server.URL+"/#")
	page.WaitFor("document.body.dataset.ready")
	return page
}

// testPage uses the lab as a reader would who has only a keyboard.
func testPage(t *testing.T, dir string) {
	level.Night(t)
	page := openLab(t, dir)
	click(page, "#details") // testCalm covers the lessons with the details hidden

	runs := browser.Evaluate[[]struct{ Name, Group string }](page,
		`fetch('index.json').then(r => r.json()).then(i => i.groups.flatMap(g => g.runs.map(r => ({Name: r.name, Group: g.title}))))`)
	lessons := 0
	for _, run := range runs {
		switch run.Group {
		case "Lessons":
			lessons++
			openRun(page, run.Name)
			checkWidths(t, page, run.Name)
			takeLesson(t, page, run.Name)
			breakRule(t, page, run.Name)
		case "Challenges":
			openRun(page, run.Name)
			playChallenge(t, page, dir, run.Name)
		}
	}
	if lessons != 18 {
		t.Errorf("the page lists %d lessons, want 18", lessons)
	}
	click(page, "#details") // a reload has hidden them
	branchFromLesson(t, page)
	undoWithBack(t, page)
	chooseOneEvent(t, page)
	playOnPhone(t, page)
	doubleClick(t, page)
	followOldLink(t, page)
	markCutLogs(t, page)
	switchRuleOff(t, page)
	inspectStep(t, page)
	showKnowledge(t, page)
	openScript(t, page)
	openExercise(t, page)
	pressKeysFast(t, page)
	followDamagedLinks(t, page)
	checkStates(t, page)
	failToLoad(t, page, dir)
}

// openRun chooses a run from the menu.
func openRun(page *browser.Page, name string) {
	browser.Evaluate[bool](page, fmt.Sprintf("document.querySelector('#runs a[href=\"#%s\"]').click(), true", name))
	page.WaitFor(fmt.Sprintf("location.hash.startsWith('#%s/')", name))
}

// resize sets the width and the theme, and waits until the diagram is redrawn.
func resize(page *browser.Page, width int64, dark bool) {
	page.Show(width, dark)
	page.WaitFor("(box => box.firstChild.getAttribute('width') == box.clientWidth)(document.getElementById('diagram'))")
}

// checkWidths expects no horizontal scrolling. On a wide screen, nothing scrolls: a reader sees
// the cluster, the next events, the source and the symbols together.
func checkWidths(t *testing.T, page *browser.Page, name string) {
	t.Helper()
	for _, width := range []int64{390, 768, 1280} {
		resize(page, width, width == 768)
		page.WaitFor("document.documentElement.scrollWidth <= innerWidth")
	}
	for _, part := range []string{"#stage", "aside"} {
		if hidden := browser.Evaluate[int](page, fmt.Sprintf("(e => e.scrollHeight - e.clientHeight)(document.querySelector('%s'))", part)); hidden > 0 {
			page.Screenshot(name)
			t.Errorf("%s: %d pixels of %s are hidden at 1280 x 800", name, hidden, part)
		}
	}
}

// takeLesson presses → until the end, and expects a question and a sentence about every step.
func takeLesson(t *testing.T, page *browser.Page, name string) {
	t.Helper()
	position := func() string { return browser.Evaluate[string](page, "document.getElementById('count').textContent") }
	heading := func() string { return browser.Evaluate[string](page, "document.getElementById('heading').textContent") }
	var headings []string
	for {
		headings = append(headings, heading())
		at, last, _ := strings.Cut(position(), " of ")
		if at == last {
			break
		}
		page.Press(kb.ArrowRight)
		if now, _, _ := strings.Cut(position(), " of "); now == at {
			t.Errorf("%s: → does nothing at step %s", name, at)
			return
		}
	}
	if slices.Contains(headings, "") || !slices.ContainsFunc(headings, func(h string) bool { return strings.HasSuffix(h, "?") }) {
		t.Errorf("%s: the headings are %q; want a question, and no empty one", name, headings)
	}
}

// breakRule repeats the lesson without its rule. The page explains what goes wrong, and no
// longer says at the end that all is well.
func breakRule(t *testing.T, page *browser.Page, name string) {
	t.Helper()
	text := "document.getElementById('text').textContent"
	summary := browser.Evaluate[string](page, text)
	browser.Evaluate[bool](page, "document.querySelector('#offers button').click(), true")
	page.WaitFor("document.querySelector('#heading.bad')?.textContent && document.querySelector('#source .hit')")
	page.Press(kb.End)
	if got := browser.Evaluate[string](page, text); got == summary {
		t.Errorf("%s: without its rule, the lesson still ends with %q", name, got)
	}
}

// switchRuleOff presses s at the step where a leader must not commit. Then an entry is lost.
func switchRuleOff(t *testing.T, page *browser.Page) {
	t.Helper()
	for link, asks := range map[string]bool{
		"07-figure-8/35/figure-8":                   true, // nothing has gone wrong yet
		"07-figure-8/35/next-index-never-decreases": false,
		"first-election/12/one-vote-too-few":        false,
		"split-vote/12/votes-for-every-candidate":   false,
	} {
		step, _ := strconv.Atoi(strings.Split(link, "/")[1])
		if follow(page, link, step); strings.HasSuffix(look(page).Heading, "?") != asks {
			t.Errorf("%s has the heading %q, want a question: %t", link, look(page).Heading, asks)
		}
	}
	follow(page, "03-forgotten-vote/8/vote-ignored-on-restart", 8)
	expectText(page, "#source .hit.removed", "VotedFor")
	follow(page, "07-figure-8/35", 35)
	page.Press(kb.ArrowRight)
	page.WaitFor("document.querySelector('#source .name code')?.textContent === 'commit.ownterm'")
	page.Press("s")
	page.WaitFor("location.hash.endsWith('/figure-8')")
	page.Press(kb.End)
	page.Screenshot("rule-off")
	if got := browser.Evaluate[string](page, "document.getElementById('guarantees').textContent"); !strings.Contains(got, "violated at step") {
		t.Errorf("without the rule commit.ownterm, the page shows the guarantees %q", got)
	}
}

// inspectStep reads the details of a step: its server, its line, nextIndex and a message.
func inspectStep(t *testing.T, page *browser.Page) {
	t.Helper()
	browser.Evaluate[bool](page, "location.hash = 'log-repair/13', true")
	page.WaitFor("document.getElementById('count').textContent === '13 of 16'")
	expect := func(selector, want string) {
		t.Helper()
		if got := browser.Evaluate[string](page, fmt.Sprintf("document.querySelector(%q)?.textContent ?? ''", selector)); !strings.Contains(got, want) {
			t.Errorf("%s shows %q, want %q", selector, got, want)
		}
	}
	expect("[data-server='3'] .next", "nextIndex 3")
	expect("#message output", "Success false")
	browser.Evaluate[bool](page, "document.querySelector('#next [data-action^=\"deliver n1>n3\"]').dispatchEvent(new Event('focusin', {bubbles: true}))")
	expect("#message output", "Prev 2/t2 (prevLogIndex 2, prevLogTerm 2)")

	browser.Evaluate[bool](page, "location.hash = '07-figure-8/36', true")
	page.WaitFor("document.getElementById('count').textContent === '36 of 40'")
	expect("#source h2", "Decided by n1: ")
	for _, width := range []int64{390, 1280} {
		page.Show(width, false)
		if browser.Evaluate[bool](page, "[...document.querySelectorAll('.lines, .lines .text')].some(e => e.scrollWidth > e.clientWidth)") {
			t.Errorf("a line of code is cut off at %d pixels", width)
		}
	}
}

// follow opens a link, and waits until the page shows the given step.
func follow(page *browser.Page, link string, step int) {
	name, _, _ := strings.Cut(link, "/")
	browser.Evaluate[bool](page, fmt.Sprintf("location.hash = %q, true", link))
	page.WaitFor(fmt.Sprintf("location.hash.startsWith('#%s/') && !document.body.classList.contains('busy') && "+
		"document.getElementById('count').textContent.startsWith('%d of ')", name, step))
}

// showKnowledge opens a step at which entry 3 is committed, but no server knows it. The bracket
// and the filled entries end before entry 3, so their labels must not be just "committed".
func showKnowledge(t *testing.T, page *browser.Page) {
	t.Helper()
	follow(page, "committed-but-not-known/10", 10)
	for _, part := range []string{"diagram", "legend", "servers"} {
		text := browser.Evaluate[string](page, fmt.Sprintf("document.getElementById(%q).textContent", part))
		if known := strings.Count(text, "known to be committed"); known == 0 || known != strings.Count(text, "committed") {
			t.Errorf("#%s shows %q, want only \"known to be committed\"", part, text)
		}
	}
	for _, width := range []int64{390, 1280} {
		resize(page, width, false)
		if !browser.Evaluate[bool](page, `(label => label.x >= 0 && label.x + label.width <= document.getElementById('diagram').clientWidth)(
			document.querySelector('.bracket + text').getBBox()) && [...document.querySelectorAll('#legend div')].every(e => e.scrollWidth <= e.clientWidth)`) {
			t.Errorf("the label of the bracket or one in the legend does not fit at %d pixels", width)
		}
	}
}

// markCutLogs opens Figure 7 on a phone, where the last columns begin after the end of n3's log.
func markCutLogs(t *testing.T, page *browser.Page) {
	t.Helper()
	follow(page, "04-figure-7/8", 8)
	for _, width := range []int64{360, 1280} {
		resize(page, width, false)
		marks := browser.Evaluate[int](page, "document.querySelectorAll('#diagram .earlier').length")
		short := browser.Evaluate[string](page, "document.querySelector('[data-server=\"3\"]').textContent")
		if cut := width == 360; (marks == 7) != cut || (marks == 0) == cut || strings.Contains(short, "ends at entry 4") != cut {
			t.Errorf("at %d pixels, %d logs are marked as cut, and n3 shows %q", width, marks, short)
		}
	}
}

// openScript follows a link of the book to a script. It opens with the title and the first comment.
func openScript(t *testing.T, page *browser.Page) {
	t.Helper()
	openRun(page, "two-votes-of-five")
	got := browser.Evaluate[string](page, "document.getElementById('heading').textContent + ': ' + document.getElementById('text').textContent")
	if want := "Two votes of five: Two votes of five would overlap"; !strings.HasPrefix(got, want) {
		t.Errorf("the script opens with %q, want %q", got, want)
	}
	page.Press(kb.End)
	page.WaitFor("document.querySelector('#offers button')")
	breakRule(t, page, "two-votes-of-five")
}

// openExercise follows a link from an exercise. It shows the words of the exercise.
func openExercise(t *testing.T, page *browser.Page) {
	t.Helper()
	run, err := sim.ParseScenario([]byte("balsa scenario 1\nworld nodes=3 by-hand\ncore election-ticks=10 heartbeat-ticks=3\nelect n1\ntick n1 times=10\n"))
	if err != nil {
		t.Fatal(err)
	}
	_, link, _ := strings.Cut(sim.LabLink(run.ForLink("A title", "A symptom.", "An outcome."), "0", "no-heartbeats", "hidden"), "#")
	words := "document.getElementById('heading').textContent + document.getElementById('text').textContent"
	browser.Evaluate[bool](page, fmt.Sprintf("location.hash = %q, true", link))
	page.WaitFor(words + " === 'A titleA symptom.' && document.title === 'A title'")
	page.Press(kb.End)
	page.WaitFor(words + " === 'An outcome.A symptom.'")
	checkLegible(t, page, "exercise")

	end := look(page)
	choose(page, "crash n1")
	reload(t, page)
	expectText(page, "#source", "The source is hidden")
	point(page, "#offers button", 1)
	if got := look(page); got != end {
		t.Errorf("back in the exercise's run, the page shows %+v, want %+v", got, end)
	}
}

// pressKeysFast delivers the first message four times, without waiting for the simulator.
func pressKeysFast(t *testing.T, page *browser.Page) {
	t.Helper()
	openRun(page, "01-one-copy")
	click(page, "#details") // a reload has hidden them
	page.Press("1111")
	page.WaitFor("document.getElementById('count').textContent === '6 of 6'")
}

// followDamagedLinks expects a message and a run, whatever the address is.
func followDamagedLinks(t *testing.T, page *browser.Page) {
	t.Helper()
	for link, want := range map[string]string{
		"no-such-run":                  "The lab has no run “no-such-run”",
		"figure-8/99":                  "this run ends at step 40",
		"figure-8/98/figure-8":         "The link leads to step 98",
		"3-lost-entry/97":              "The link leads to step 97",
		"1-two-leaders/1/figure-8":     "a challenge has its own rules",
		"figure-8/x":                   "This link is damaged",
		"2-stale-read.S81JTS5JTVHI/6":  "This link is damaged",
		"figure-8/10/no-such-mutant":   "The rule cannot be switched off",
		"s=Ncw9DsMgDAXgnVP4AkgNmToQqU": "This link is damaged",
		"s=%E0%A4%A/x":                 "This link is damaged",
		"s=AwA/1":                      "Sim: ",
	} {
		browser.Evaluate[bool](page, fmt.Sprintf("location.hash = %q, true", link))
		page.WaitFor("!document.body.classList.contains('busy')")
		page.WaitFor(fmt.Sprintf("document.getElementById('above').textContent.includes(%q)", want))
		page.WaitFor("document.querySelector('#diagram .server')")
	}
	// A link is followed while another run loads, which then puts its own address into the bar.
	browser.Evaluate[bool](page, `(() => {
		location.hash = 'figure-8/3'
		location.hash = 'no-later-run'
		history.replaceState(null, '', '#figure-8/3')
		return true
	})()`)
	page.WaitFor("document.getElementById('above').textContent.includes('no-later-run')")
}

// checkStates checks the accessibility of the page in each state that looks different.
func checkStates(t *testing.T, page *browser.Page) {
	t.Helper()
	for _, state := range []struct {
		name, link string
		step       int
		then       string // JavaScript
	}{
		{"question", "01-one-copy", 2, ""},
		{"source-and-message", "log-repair/14", 14, "document.querySelector('#next [data-action^=deliver]').focus()"},
		{"rule-off", "07-figure-8/36/figure-8", 36, ""},
		{"violation", "07-figure-8/40/figure-8", 40, ""},
		{"snapshot", "snapshot/10", 10, ""},
		{"challenge", "2-stale-read", 5, ""},
		{"script", "late-completion", 0, ""},
		{"runs", "04-figure-7/13", 13, "document.getElementById('runs').showPopover()"},
		{"more", "split-vote/5", 5, "document.getElementById('more').showPopover()"},
		{"keys", "12-joint/12", 12, "document.getElementById('keys').showPopover()"},
	} {
		follow(page, state.link, state.step)
		browser.Evaluate[bool](page, state.then+"; true")
		checkLegible(t, page, state.name)
	}
	page.Press(kb.Escape)
	browser.Evaluate[bool](page, "location.hash = 's=damaged', true")
	page.WaitFor("document.querySelector('#above.bad')")
	checkLegible(t, page, "damaged-link")

	// No run has every colour in every state.
	browser.Evaluate[bool](page, `Promise.all([import('./log.js'), import('./diagram.js')]).then(([{entry}, {disc}]) => {
		for (let term = 1; term <= 6; term++) {
			const entries = [{}, {durable: 1}, {commit: 1}].map((server, i) => entry({index: 1, term, text: 'x=1'}, server, 60 * i, 0, 58))
			const discs = ['follower', 'leader'].map((role, i) => disc({up: true, role, term}, 200 + 40 * i, 17))
			document.getElementById('stage').insertAdjacentHTML('beforeend', '<svg class="diagram" height="36">' + [...entries, ...discs].join('') + '</svg>')
		}
		return true
	})`)
	for _, dark := range []bool{false, true} {
		resize(page, 1280, dark)
		checkDiagramContrast(t, page, "all colours")
	}
}

// checkLegible checks the page as it is, in both themes, on a phone and on a wide screen.
func checkLegible(t *testing.T, page *browser.Page, name string) {
	t.Helper()
	for _, width := range []int64{390, 1280} {
		for _, dark := range []bool{true, false} {
			resize(page, width, dark)
			state := fmt.Sprintf("%s at %d pixels, dark: %t", name, width, dark)
			page.CheckAccessibility(state)
			checkDiagramContrast(t, page, state)
		}
	}
}

// checkDiagramContrast demands WCAG's 4.5:1 of the text in SVG, whose background axe-core cannot
// determine. It paints the shapes below the middle of each text on one pixel, and then the text.
func checkDiagramContrast(t *testing.T, page *browser.Page, name string) {
	t.Helper()
	faint := browser.Evaluate[[]string](page, `(() => {
		const pixel = new OffscreenCanvas(1, 1).getContext('2d', {willReadFrequently: true})
		const opacity = e => e ? getComputedStyle(e).opacity * opacity(e.parentElement) : 1
		const paint = (e, colour = getComputedStyle(e).fill) => {
			Object.assign(pixel, {fillStyle: colour === 'none' ? 'transparent' : colour, globalAlpha: opacity(e)}).fillRect(0, 0, 1, 1)
			const [r, g, b] = [...pixel.getImageData(0, 0, 1, 1).data].map(c => (c /= 255) <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4)
			return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05
		}
		return [...document.querySelectorAll('.diagram :is(text, tspan)')].filter(text => text.ownerSVGElement.checkVisibility()).flatMap(text => {
			const box = text.getBBox(), middle = new DOMPoint(box.x + box.width / 2, box.y + box.height / 2)
			let below = paint(document.body, getComputedStyle(document.body).backgroundColor)
			for (const shape of text.ownerSVGElement.querySelectorAll('rect, circle')) {
				if (shape.compareDocumentPosition(text) & Node.DOCUMENT_POSITION_FOLLOWING && shape.isPointInFill(middle)) below = paint(shape)
			}
			const above = paint(text), contrast = Math.max(above / below, below / above)
			return contrast < 4.5 ? [text.textContent + ' in ' + text.parentElement.classList + ': ' + contrast.toFixed(2)] : []
		})
	})()`)
	if len(faint) > 0 {
		t.Errorf("%s: these texts of the diagram have a contrast below 4.5: %q", name, faint)
	}
}

func expectText(page *browser.Page, selector, want string) {
	page.WaitFor(fmt.Sprintf("document.querySelector(%q)?.textContent.includes(%q)", selector, want))
}
