package routes

import (
	"cmp"
	"slices"
	"sync"

	"balsa/kv/history"
)

// version is the state of a key after a write. The zero value is the state before the first one.
type version struct {
	index  uint64 // of the write in the log
	exists bool
	value  history.Text
}

// revision returns the revision that a comparison finds.
func (v version) revision() uint64 {
	if !v.exists {
		return 0
	}
	return v.index
}

// versions contains the acknowledged writes of all clients.
type versions struct {
	mu      sync.Mutex
	ofKey   map[history.Text][]version // by index
	highest uint64
	// sent also contains the writes without an acknowledgement. They have no index.
	sent   map[history.Text]map[version]bool
	listed map[listed]listing
}

func (vs *versions) addSent(key history.Text, v version) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.sent[key] == nil {
		vs.sent[key] = map[version]bool{}
	}
	vs.sent[key][v] = true
}

func (vs *versions) add(key history.Text, v version) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	i, _ := vs.search(key, v.index)
	vs.ofKey[key] = slices.Insert(vs.ofKey[key], i, v)
	vs.highest = max(vs.highest, v.index)
}

// search finds the place of a version. The caller must hold mu.
func (vs *versions) search(key history.Text, index uint64) (int, bool) {
	return slices.BinarySearchFunc(vs.ofKey[key], index, func(v version, index uint64) int { return cmp.Compare(v.index, index) })
}

func (vs *versions) latest(key history.Text) version { return vs.fromEnd(key, 1) }

func (vs *versions) previous(key history.Text) version { return vs.fromEnd(key, 2) }

func (vs *versions) fromEnd(key history.Text, n int) version {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if all := vs.ofKey[key]; n <= len(all) {
		return all[len(all)-n]
	}
	return version{}
}

// read returns the output of a read whose response has only a revision.
func (vs *versions) read(key history.Text, revision uint64) history.Output {
	if revision == 0 {
		return notFound
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	i, known := vs.search(key, revision)
	if !known {
		return noInformation
	}
	return history.Output{Outcome: history.OK, Found: true, Value: vs.ofKey[key][i].value, Revision: revision}
}
