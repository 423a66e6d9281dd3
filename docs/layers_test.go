package docs_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// layers lists every package with the balsa packages (internal) and the modules (external)
// that it may import. The test fails for a package that is not listed, so that its place in the
// architecture is a decision.
var layers = map[string]struct{ internal, external []string }{
	"balsa/raft":                     {},
	"balsa/raft/node":                {internal: []string{"balsa/raft"}},
	"balsa/raft/pebblefs":            {external: []string{"github.com/cockroachdb/pebble/v2"}},
	"balsa/raft/logstore":            {internal: []string{"balsa/raft", "balsa/raft/node", "balsa/raft/pebblefs"}, external: []string{"github.com/cockroachdb/pebble/v2"}},
	"balsa/raft/check":               {internal: []string{"balsa/raft"}},
	"balsa/raft/view":                {},
	"balsa/raft/lab":                 {internal: []string{"balsa/raft", "balsa/raft/check", "balsa/raft/lab/probe", "balsa/raft/sim", "balsa/raft/view"}},
	"balsa/raft/sim":                 {internal: []string{"balsa/raft", "balsa/raft/check"}},
	"balsa/raft/modelcheck":          {internal: []string{"balsa/raft", "balsa/raft/check"}},
	"balsa/raft/lab/probe":           {},
	"balsa/raft/lab/instrument":      {internal: []string{"balsa/raft/lab/probe", "balsa/raft/mutants"}},
	"balsa/raft/mutants":             {internal: []string{"balsa/raft/sim"}},
	"balsa/cmd/balsa-exercise":       {internal: []string{"balsa/raft/mutants", "balsa/raft/sim"}},
	"balsa/cmd/balsa-mutants/hunt":   {internal: []string{"balsa/raft", "balsa/raft/sim"}},
	"balsa/cmd/balsa-mutants/matrix": {internal: []string{"balsa/raft/mutants"}},
	"balsa/cmd/balsa-mutants/run":    {internal: []string{"balsa/raft/mutants"}},
	"balsa/rpc":                      {internal: []string{"balsa/raft", "balsa/raft/node", "balsa/rpc/certs"}},
	"balsa/rpc/certs":                {},
	"balsa/gossip":                   {external: []string{"github.com/hashicorp/go-msgpack/v2", "github.com/hashicorp/memberlist"}},
	"balsa/gossip/bootstrap":         {internal: []string{"balsa/gossip"}},
	"balsa/gossip/autopilot":         {internal: []string{"balsa/gossip", "balsa/raft", "balsa/raft/node"}},
	"balsa/kv":                       {internal: []string{"balsa/kv/backup", "balsa/kv/changes", "balsa/raft", "balsa/raft/node", "balsa/raft/pebblefs"}, external: []string{"github.com/cockroachdb/pebble/v2"}},
	"balsa/kv/backup":                {},
	"balsa/kv/changes":               {},
	"balsa/kv/history":               {external: []string{"github.com/anishathalye/porcupine"}},
	"balsa/kv/history/timeline":      {internal: []string{"balsa/kv/history", "balsa/raft/view"}},
	"balsa/api":                      {internal: []string{"balsa/raft", "balsa/raft/node", "balsa/raft/view", "balsa/kv", "balsa/kv/changes", "balsa/rpc/certs", "balsa/api/access", "balsa/api/wire"}, external: []string{"github.com/go-chi/chi/v5", "github.com/danielgtaylor/huma/v2", "github.com/go-json-experiment/json", "github.com/swaggest/swgui"}},
	"balsa/api/access":               {internal: []string{"balsa/rpc/certs"}},
	"balsa/api/wire":                 {internal: []string{"balsa/raft/view"}, external: []string{"github.com/go-json-experiment/json"}},
	"balsa/api/client":               {internal: []string{"balsa/api/wire", "balsa/rpc/certs"}, external: []string{"github.com/go-json-experiment/json"}},
	"balsa/api/load":                 {internal: []string{"balsa/api/client"}},
	"balsa/api/torture":              {internal: []string{"balsa/api/client", "balsa/api/load", "balsa/kv/history"}},
	"balsa/docs":                     {},
	"balsa/docs/browser":             {external: []string{"github.com/chromedp/chromedp", "github.com/chromedp/cdproto"}},
	"balsa/docs/drivers":             {},
	"balsa/cmd/balsa-lab":            {internal: []string{"balsa/raft/lab/instrument", "balsa/raft/sim", "balsa/raft/view"}},
	"balsa/cmd/balsa-lab/record":     {internal: []string{"balsa/raft/lab", "balsa/raft/lab/probe"}},
}

// mainPackages may import all packages, because they connect them.
var mainPackages = []string{"balsa/cmd/balsa", "balsa/cmd/balsa-check", "balsa/linearizability_test"}

// forbiddenInCore lists packages that package raft must not import: it is deterministic, so it
// uses no clock, I/O or goroutines.
var forbiddenInCore = []string{"time", "net", "os", "sync", "log", "math/rand", "math/rand/v2", "crypto/rand", "context", "syscall", "runtime", "unsafe", "testing"}

type listedPackage struct {
	ImportPath string
	Imports    []string
	Standard   bool
}

func listPackages(t *testing.T) []listedPackage {
	t.Helper()
	command := exec.Command("go", "list", "-json=ImportPath,Imports,Standard", "./...")
	command.Dir = ".."
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var packages []listedPackage
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return packages
		} else if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
}

// violations returns the forbidden imports of a package.
func violations(p listedPackage) []string {
	if slices.ContainsFunc(mainPackages, func(c string) bool { return within(p.ImportPath, c) }) {
		return nil
	}
	if strings.Contains(p.ImportPath, "/internal/") {
		return nil // only packages in the same tree can import it, and those are listed
	}
	layer, ok := layers[p.ImportPath]
	if !ok {
		return []string{"package " + p.ImportPath + " is not listed in docs/layers_test.go: add it with the packages that it may import"}
	}
	var bad []string
	for _, imported := range p.Imports {
		first, _, _ := strings.Cut(imported, "/")
		switch {
		case within(imported, "balsa"):
			if !slices.Contains(layer.internal, imported) && !strings.HasPrefix(imported, p.ImportPath+"/internal/") {
				bad = append(bad, fmt.Sprintf("%s must not import %s", p.ImportPath, imported))
			}
		case strings.Contains(first, "."):
			if strings.HasPrefix(p.ImportPath, "balsa/raft") && !slices.ContainsFunc(layer.external, func(o string) bool { return within(imported, o) }) {
				bad = append(bad, fmt.Sprintf("%s must not import %s", p.ImportPath, imported))
			}
		case p.ImportPath == "balsa/raft":
			if slices.ContainsFunc(forbiddenInCore, func(i string) bool { return within(imported, i) }) {
				bad = append(bad, fmt.Sprintf("balsa/raft must not import %s", imported))
			}
		}
	}
	return bad
}

func within(path, root string) bool { return path == root || strings.HasPrefix(path, root+"/") }

func TestPackagesRespectLayers(t *testing.T) {
	packages := listPackages(t)
	if len(packages) < 8 {
		t.Fatalf("go list returned only %d packages", len(packages))
	}
	for _, p := range packages {
		for _, v := range violations(p) {
			t.Error(v)
		}
	}
}

// The server must not contain deliberate bugs or the probes of the lab, not even unused.
func TestServerContainsNoMutants(t *testing.T) {
	command := exec.Command("go", "list", "-deps", "./cmd/balsa")
	command.Dir = ".."
	out, err := command.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	dependencies := strings.Fields(string(out))
	if !slices.Contains(dependencies, "balsa/raft") {
		t.Fatal("go list does not report package raft")
	}
	for _, path := range dependencies {
		if within(path, "balsa/raft/mutants") || within(path, "balsa/raft/lab") {
			t.Errorf("cmd/balsa depends on %s", path)
		}
	}
}

func TestLayerCheckFindsViolations(t *testing.T) {
	for _, p := range []listedPackage{
		{ImportPath: "balsa/raft", Imports: []string{"time"}},
		{ImportPath: "balsa/raft", Imports: []string{"balsa/kv"}},
		{ImportPath: "balsa/raft", Imports: []string{"math/rand/v2"}},
		{ImportPath: "balsa/raft/node", Imports: []string{"balsa/rpc"}},
		{ImportPath: "balsa/raft/sim", Imports: []string{"github.com/anishathalye/porcupine"}},
		{ImportPath: "balsa/gossip", Imports: []string{"balsa/raft"}},
		{ImportPath: "balsa/kv", Imports: []string{"balsa/rpc"}},
		{ImportPath: "balsa/api", Imports: []string{"balsa/gossip"}},
		{ImportPath: "balsa/somewhere/new"},
	} {
		if len(violations(p)) == 0 {
			t.Errorf("%s may import %v, want a violation", p.ImportPath, p.Imports)
		}
	}
}

func TestCoreCompilesForBrowser(t *testing.T) {
	command := exec.Command("go", "build", "./raft", "./raft/sim")
	command.Dir = ".."
	command.Env = append(os.Environ(), "GOOS=js", "GOARCH=wasm")
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("GOOS=js GOARCH=wasm go build: %v\n%s", err, out)
	}
}
