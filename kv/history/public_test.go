package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

var publicHistories = flag.String("histories", "../../../shared/data/histories",
	"the folder that contains the folder knossos, with the histories of Knossos")

// publicHistory is a history that another checker is tested with.
type publicHistory struct {
	path    string
	want    Result
	initial *Text
	lines   int // if not 0, only this many lines of the EDN vector are read
}

// porcupineHistories returns the histories that come with the Porcupine module. Their
// results are those that the tests of that module expect.
func porcupineHistories(t *testing.T) []publicHistory {
	t.Helper()
	// Unlike "go list", this also finds the whole module after "go mod vendor", which omits test data.
	out, err := exec.Command("go", "mod", "download", "-json", "github.com/anishathalye/porcupine").Output()
	var module struct{ Dir string }
	if err := errors.Join(err, json.Unmarshal(out, &module)); err != nil {
		if _, noVendor := os.Stat("../../vendor"); noVendor == nil {
			t.Skipf("the vendor folder lacks Porcupine's histories: run \"go mod download\" with a network (%v)", err)
		}
		t.Fatalf("cannot find the Porcupine module: %v\n%s", err, out)
	}
	data := filepath.Join(module.Dir, "test_data")
	var all []publicHistory
	for _, clients := range []string{"c01", "c10", "c50"} {
		all = append(all,
			publicHistory{path: filepath.Join(data, "kv", clients+"-ok.txt"), want: Linearizable},
			publicHistory{path: filepath.Join(data, "kv", clients+"-bad.txt"), want: NotLinearizable})
	}
	linearizable := []int{2, 5, 7, 18, 25, 31, 38, 45, 48, 49, 51, 53, 56, 67, 75, 76, 80, 87, 92, 98, 100, 101, 102}
	for n := range 103 {
		if n == 95 { // an empty file
			continue
		}
		p := publicHistory{path: filepath.Join(data, "jepsen", fmt.Sprintf("etcd_%03d.log", n)), want: NotLinearizable}
		if slices.Contains(linearizable, n) {
			p.want = Linearizable
		}
		all = append(all, p)
	}
	return all
}

// knossosHistories returns the histories of Knossos, the Jepsen project's checker, or skips the test.
// They are under the Eclipse Public License 1.0, so this repository does not include them. The folder
// knossos must be a copy of that project's folder data, with cas-register, multi-register and mutex:
//
//	git clone https://github.com/jepsen-io/knossos ../histories/source
//	cp -r ../histories/source/data ../histories/knossos
//	TEST_LEVEL=ci go test ./kv/history -run PublicHistories -histories "$PWD/../histories"
func knossosHistories(t *testing.T) []publicHistory {
	t.Helper()
	data := filepath.Join(*publicHistories, "knossos")
	if _, err := os.Stat(data); err != nil {
		t.Skipf("the histories of Knossos are missing: copy the folder data of https://github.com/jepsen-io/knossos "+
			"to DIR/knossos, and pass -histories DIR (%v)", err)
	}
	var all []publicHistory
	for folder, want := range map[string]Result{"good": Linearizable, "bad": NotLinearizable} {
		files, err := fs.Glob(os.DirFS(data), "cas-register/"+folder+"/*.edn")
		if err != nil || len(files) == 0 {
			t.Fatalf("no histories in the folder %s: %v", folder, err)
		}
		for _, file := range files {
			all = append(all, publicHistory{path: filepath.Join(data, file), want: want})
		}
	}
	zero := Text("0")
	return append(all,
		// The wrong response comes after these lines.
		publicHistory{path: filepath.Join(data, "mutex/bad/etcd.edn"), want: Linearizable, lines: 1040},
		publicHistory{path: filepath.Join(data, "multi-register/good/multi-register.edn"), want: Linearizable, initial: &zero})
}

// readPublic reads a public history. It is empty if the file has only operations of the
// nemesis.
func readPublic(t testing.TB, p publicHistory) History {
	t.Helper()
	text, err := os.ReadFile(p.path)
	if err != nil {
		t.Fatal(err)
	}
	if p.lines > 0 {
		text = append(slices.Concat(slices.Collect(bytes.Lines(text))[:p.lines]...), ']')
	}
	h, err := ReadAny(bytes.NewReader(text))
	if err != nil && !strings.Contains(err.Error(), "no client operations") {
		t.Errorf("%s: %v", p.path, err)
	}
	if p.initial != nil {
		h.Initial = p.initial
	}
	return h
}

func TestPublicHistoriesHaveKnownResults(t *testing.T) {
	level.CI(t)
	t.Run("Porcupine", func(t *testing.T) {
		checkPublic(t, porcupineHistories(t), map[Result]int{Linearizable: 26, NotLinearizable: 82})
	})
	t.Run("Knossos", func(t *testing.T) {
		checkPublic(t, knossosHistories(t), map[Result]int{Linearizable: 111, NotLinearizable: 7, Undecided: 3})
	})
}

// checkPublic checks each history, and how many have each result, so that none is skipped
// unnoticed.
func checkPublic(t *testing.T, histories []publicHistory, want map[Result]int) {
	results := map[Result]int{}
	for _, p := range histories {
		h := readPublic(t, p)
		if len(h.Operations) == 0 {
			continue
		}
		v := Check(t.Context(), h, time.Minute)
		// In some, all operations failed. Knossos accepts them, but they prove nothing.
		if v.Result != p.want && !errors.Is(v.Err, ErrNoResponse) {
			t.Errorf("%s: %s, want %s", p.path, v, p.want)
		}
		results[v.Result]++
	}
	if !maps.Equal(results, want) {
		t.Errorf("the results are %v, want %v", results, want)
	}
}
