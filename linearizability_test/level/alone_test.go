package level_test

import (
	"testing"

	"balsa/linearizability_test/level"
)

func TestAloneForbidsParallel(t *testing.T) {
	level.Alone(t)
	defer func() {
		if recover() == nil {
			t.Error("there was no panic")
		}
	}()
	t.Parallel()
}
