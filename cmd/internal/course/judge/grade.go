package judge

import "slices"

// Case is the result of a fixed case. docs/reference/formats.md describes its JSON form.
type Case struct {
	Stage  int    `json:"stage"`
	Name   string `json:"name"`
	Passed bool   `json:"passed"`
}

// raftCases stands for all of [raftCasesForStore], so that the earlier exercise earns little credit again.
const raftCases = "the cases of stages 1 to 5"

// Cases returns the fixed cases of an exercise. Those of its first stages are marked as passed.
func Cases(exercise string, passedStages int) (all []Case) {
	stages, first := StagesOf(exercise)
	for i, s := range stages {
		for _, test := range s.cases {
			all = append(all, Case{first + i, test.name, i < passedStages})
		}
		if first+i == clientStage {
			all = append(all, Case{clientStage, raftCases, i < passedStages})
		}
	}
	return all
}

// Grade runs the case on [sim.CourseServer], unless it is marked as passed. Unlike [Check], it
// judges the election timer only in stage 1, so that one needless reset does not cost every case.
func (result *Case) Grade() {
	fails := func(test testCase) bool {
		c := newCluster(result.Stage, test.nodes)
		c.anyTimer = result.Stage > 1 && result.Name != raftCases
		test.run(c)
		return c.failure != nil
	}
	switch cases := stageOf(result.Stage).cases; {
	case result.Passed:
	case result.Name == raftCases:
		result.Passed = !slices.ContainsFunc(raftCasesForStore(), fails)
	default:
		result.Passed = !fails(cases[slices.IndexFunc(cases, func(test testCase) bool { return test.name == result.Name })])
	}
}
