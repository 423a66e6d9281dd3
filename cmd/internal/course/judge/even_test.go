package judge

import (
	"testing"

	"balsa/cmd/internal/course/judge/testdata/frugal"
	onefile "balsa/cmd/internal/onefile"
	"balsa/raft/sim"
)

func TestCorrectServersGetNoAdviceFromFour(t *testing.T) {
	try := func(name, exercise string) {
		if advice := TryFour(exercise); advice != nil {
			t.Errorf("%s in %s, eager=%t: %s", name, exercise, frugal.Eager, advice)
		}
	}
	for _, frugal.Eager = range []bool{false, true} {
		for name, create := range map[string]constructor{"onefile": onefile.New, "figure2": solution(readStage, ""), "frugal": frugal.New} {
			sim.CourseServer = create
			try(name, Exercise)
		}
		useStore(frugal.NewStore)
		try("frugal", StoreExercise)
	}
	useStore(storeSolution(snapshotStage))
	try("figure2", StoreExercise)
}
