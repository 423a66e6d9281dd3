package docs_test

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const metricsIntroduction = `# Metrics

Each node serves these metrics at ~/metrics~, in the format of Prometheus, along with the usual ~go_*~ and
~process_*~ metrics of a Go program. Those that describe Raft appear once the node belongs to a cluster.
[Monitoring](../run/operations.md#monitoring) describes the alerts and the dashboard.

This page is generated from [~metrics.go~](../../cmd/balsa/internal/server/metrics.go), by ~go generate ./docs~.

| Metric | Type | Labels | Meaning |
|---|---|---|---|
`

// The page is made from the source, because no single node reports all metrics. A test in package
// server compares it with the metrics of a running node.
func TestMetricReferenceIsCurrent(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "../cmd/balsa/internal/server/metrics.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var rows []string
	ast.Inspect(file, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			if row := metricRow(call); row != "" {
				rows = append(rows, row)
			}
		}
		return true
	})
	slices.Sort(rows)
	checkPage(t, "reference/metrics.md", strings.ReplaceAll(metricsIntroduction, "~", "`")+strings.Join(rows, ""))
}

// metricRow returns the row of the metric that a call defines, or "" if it defines none.
func metricRow(call *ast.CallExpr) string {
	var name, help string
	var labels []string
	function := types.ExprString(call.Fun)
	switch {
	case function == "desc":
		name, help = "balsa_"+constantText(call.Args[0]), constantText(call.Args[1])
		for _, label := range call.Args[2:] {
			labels = append(labels, constantText(label))
		}
	case strings.HasPrefix(function, "prometheus.New") && len(call.Args) > 0:
		options := literalFields(call.Args[0])
		if options["Name"] == nil {
			return ""
		}
		name, help = constantText(options["Name"]), constantText(options["Help"])
		for _, list := range append(call.Args[1:], options["ConstLabels"]) {
			labels = append(labels, labelNames(list)...)
		}
	default:
		return ""
	}
	kind := "gauge"
	if strings.Contains(function, "Histogram") {
		kind = "histogram"
	} else if strings.HasSuffix(name, "_total") {
		kind = "counter"
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, kind, strings.Join(labels, ", "), help)
}

// literalFields returns the fields of a struct literal by name.
func literalFields(e ast.Expr) map[string]ast.Expr {
	fields := map[string]ast.Expr{}
	if literal, ok := e.(*ast.CompositeLit); ok {
		for _, element := range literal.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				fields[types.ExprString(pair.Key)] = pair.Value
			}
		}
	}
	return fields
}

// labelNames returns the elements of a slice literal, or the keys of a map literal.
func labelNames(e ast.Expr) (names []string) {
	if literal, ok := e.(*ast.CompositeLit); ok {
		for _, element := range literal.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				element = pair.Key
			}
			names = append(names, constantText(element))
		}
	}
	return names
}

// constantText returns the value of an expression that consists of string literals.
func constantText(e ast.Expr) string {
	if sum, ok := e.(*ast.BinaryExpr); ok {
		return constantText(sum.X) + constantText(sum.Y)
	}
	return constant.StringVal(constant.MakeFromLiteral(e.(*ast.BasicLit).Value, token.STRING, 0))
}

// operation matches the method and the path of an operation in package api.
var operation = regexp.MustCompile(`Method: +http\.Method(\w+),\s+Path: +"([^"]+)"`)

func TestRoutesAreListed(t *testing.T) {
	files, err := filepath.Glob("../api/[^.]*.go")
	if err != nil {
		t.Fatal(err)
	}
	var routes [][]string
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			routes = append(routes, operation.FindAllStringSubmatch(readText(t, file), -1)...)
		}
	}
	if len(routes) < 20 {
		t.Fatalf("found only %d routes; is the pattern still right?", len(routes))
	}
	for _, page := range []string{"use/api.md", "../api/doc.go"} {
		text := readText(t, page)
		for _, route := range routes {
			method, path := strings.ToUpper(route[1]), route[2]
			if !regexp.MustCompile(`(?m)^(//\t|\| )[A-Z, ]*` + method + ".*[ `]" + regexp.QuoteMeta(path) + "[ ,?`]").MatchString(text) {
				t.Errorf("%s does not list %s %s", page, method, path)
			}
		}
	}
}

func readText(t *testing.T, file string) string {
	t.Helper()
	if err := reportDirectory(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
