package docs_test

import (
	"errors"
	"go/ast"
	gobuild "go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// limitRow matches a row of limits.md: the number, its unit, the constant and its file.
var limitRow = regexp.MustCompile("^\\| [^|]+ \\| ([0-9,]+) ?(\\w*) \\| [^|]+ \\| \\[`(\\w+)`\\]\\(\\.\\./\\.\\./(\\S+)\\) \\|$")

var units = map[string]int64{
	"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30,
	"s": int64(time.Second), "min": int64(time.Minute), "days": int64(24 * time.Hour),
}

func TestLimitsAreThoseOfTheSource(t *testing.T) {
	packages := constants{}
	rows := 0
	// The limits in the table of memory are computed, so they have no constants.
	page := regexp.MustCompile(`(?s)\n### Memory\n.*?\n## `).ReplaceAllString(readText(t, "reference/limits.md"), "\n## ")
	for line := range strings.SplitSeq(page, "\n") {
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| Limit |") {
			continue
		}
		rows++
		m := limitRow.FindStringSubmatch(line)
		if m == nil {
			t.Errorf("limits.md: want a number and a constant in %q", line)
			continue
		}
		name, file := m[3], m[4]
		p, err := packages.Import("balsa/" + path.Dir(file))
		if err != nil {
			t.Fatal(err)
		}
		c, ok := p.Scope().Lookup(name).(*types.Const)
		if !ok {
			t.Errorf("limits.md: %s has no constant %s", file, name)
			continue
		}
		number, _ := strconv.ParseInt(strings.ReplaceAll(m[1], ",", ""), 10, 64)
		stated := number * units[m[2]]
		if strings.HasSuffix(c.Type().String(), ".milliseconds") {
			stated /= int64(time.Millisecond)
		}
		if c.Val().ExactString() != strconv.FormatInt(stated, 10) {
			t.Errorf("limits.md has %s %s for %s, which is %s", m[1], m[2], name, c.Val())
		}
	}
	if rows < 30 {
		t.Errorf("found only %d limits; has the format of the tables changed?", rows)
	}
}

// constants is an importer that is good only for the values of constants, including unexported
// ones. To be fast, it imports nothing but balsa and time, and ignores the resulting errors.
type constants map[string]*types.Package

func (c constants) Import(name string) (p *types.Package, err error) {
	dir, own := strings.CutPrefix(name, "balsa/")
	switch {
	case c[name] != nil:
		return c[name], nil
	case name == "time":
		p, err = importer.Default().Import(name)
	case own:
		p, err = c.check(name, "../"+dir)
	default:
		err = errors.New("not needed for constants")
	}
	c[name] = p
	return p, err
}

func (c constants) check(name, dir string) (*types.Package, error) {
	listed, err := gobuild.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	set := token.NewFileSet()
	var files []*ast.File
	for _, file := range listed.GoFiles {
		parsed, err := parser.ParseFile(set, path.Join(dir, file), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, parsed)
	}
	config := types.Config{Importer: c, IgnoreFuncBodies: true, Error: func(error) {}}
	p, _ := config.Check(name, set, files, nil)
	return p, nil
}
