package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func (s student) solveCourse() {
	if err := courseFolder(root, options{dir: s.dir}).record(progress{Solved: true, Stages: 5}); err != nil {
		s.Fatal(err)
	}
}

func TestStoreNeedsServerThatPasses(t *testing.T) {
	s := student{T: t, dir: t.TempDir()}
	if _, err := s.run("start", "your-store"); err == nil || !strings.Contains(err.Error(), "balsa exercise start your-raft") {
		t.Errorf("without a server: %v", err)
	}
	s = newStudent(t)
	if _, err := s.run("start", "your-store"); err == nil || !strings.Contains(err.Error(), "balsa exercise check your-raft") {
		t.Errorf("with the skeleton: %v", err)
	}
	if _, err := os.Stat(filepath.Join(s.dir, "your-store")); err == nil {
		t.Error("a refused start has left a folder")
	}
}

func TestStartOfStoreCopiesServerAndOverwritesNothing(t *testing.T) {
	s := newStudent(t)
	const own = "package mine\n\ntype store struct{}\n"
	server := strings.Replace(s.skeleton, "\npackage yourraft", "\npackage mine", 1)
	s.write(server)
	if err := os.WriteFile(filepath.Join(s.dir, "your-raft", "store.go"), []byte(own), 0o644); err != nil {
		t.Fatal(err)
	}
	s.solveCourse()
	if out, err := s.run("start", "your-store"); err != nil || !strings.Contains(out, "your-store/your_store.go") {
		t.Fatalf("%v\n%s", err, out)
	}
	copied := func(name string) string { return s.read(filepath.Join(s.dir, "your-store", name)) }
	s.write("package changed\n")
	if _, err := s.run("start", "your-store"); err == nil || !strings.Contains(err.Error(), "already started") {
		t.Errorf("a second start: %v", err)
	}
	if copied("server.go") != server || copied("store.go") != own {
		t.Error("the student's files are not copied as they were")
	}
	if skeleton := copied("your_store.go"); !strings.Contains(skeleton, "\npackage mine\n") || strings.Contains(skeleton, "*store)") ||
		!strings.Contains(skeleton, "type keyValueStore struct") || !strings.Contains(skeleton, "&keyValueStore{") {
		t.Errorf("the skeleton does not fit the student's package:\n%s", skeleton)
	}
	if out, err := s.run("hint", "your-store"); err != nil || !strings.HasPrefix(out, "Stage 6: Clients") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestCommentIsNoPackageClause(t *testing.T) {
	if got := packageOf(map[string]string{"a.go": "/* This is the\npackage for my Raft. */\npackage mine\n", "z_test.go": "package mine_test\n"}); got != "package mine" {
		t.Errorf("got %q", got)
	}
}
