package compat

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"balsa/linearizability_test/testcluster"
)

// names is a set of names that scripts and programs can depend on. Each begins with its kind, as in
// "flag serve --id". They are collected from outside, so the same code works for the last release.
type names map[string]bool

// namesFile has the names of the last release.
const namesFile = "testdata/names.txt"

func (s names) add(words ...string) { s[strings.Join(words, " ")] = true }

func (s names) String() string { return strings.Join(slices.Sorted(maps.Keys(s)), "\n") + "\n" }

func collectNames(t *testing.T, program string) names {
	s := names{}
	s.addCommand(t, program)
	nodes := startCluster(t, program, 3)
	s.addSpec(t, nodes[0])
	s.addResponses(t, nodes)
	s.addResults(t, program, nodes)
	s.addMetrics(t, nodes)
	for _, n := range nodes {
		n.Kill()
	}
	s.add("exit get without a cluster:", fmt.Sprint(run(t, "", program, "get", "k", "--timeout", "50ms", "--endpoints", nodes[0].API).code))
	return s
}

var (
	flagLine     = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[a-z-]+)(?: (\w+\|[\w|]+))? `)
	variableName = regexp.MustCompile(`\[\$(BALSA_\w+)\]`)
	aliasesLine  = regexp.MustCompile(`\nAliases:\n +(.*)`)
	// listLine is a line of a list in the help, such as that of workloads or commands.
	listLine = regexp.MustCompile(`(?m)^  ([a-z-]+) +[a-zA-Z]`)
)

// addCommand adds the names in the help of a command and of its subcommands.
func (s names) addCommand(t *testing.T, program string, path ...string) {
	help := mustRun(t, "", program, append(slices.Clone(path), "--help")...)
	command := strings.Join(append([]string{"balsa"}, path...), " ")
	s.add("command", command)
	if m := aliasesLine.FindStringSubmatch(help); m != nil {
		for alias := range strings.SplitSeq(m[1], ", ") {
			s.add("command", strings.TrimSuffix(command, path[len(path)-1])+alias)
		}
	}
	description, usage, _ := strings.Cut(help, "\nUsage:\n")
	commands, flags, _ := strings.Cut(usage, "\nFlags:\n")
	for _, m := range flagLine.FindAllStringSubmatch(flags, -1) {
		if m[2] == "--help" {
			continue
		}
		s.add("flag", command, m[2])
		if m[1] != "" {
			s.add("flag", command, m[1])
		}
		for _, value := range strings.FieldsFunc(m[3], func(r rune) bool { return r == '|' }) {
			s.add("flag", command, m[2]+"="+value)
		}
	}
	for _, m := range variableName.FindAllStringSubmatch(flags, -1) {
		s.add("variable", m[1])
	}
	for _, m := range listLine.FindAllStringSubmatch(description, -1) {
		switch command {
		case "balsa sim":
			s.add("flag", command, "--faults="+m[1])
		case "balsa torture":
			s.add("workload", m[1])
		}
	}
	for _, m := range listLine.FindAllStringSubmatch(commands, -1) {
		if name := m[1]; strings.Contains(commands, " [command]\n") && !slices.Contains([]string{"balsa", "help", "completion"}, name) {
			s.addCommand(t, program, append(slices.Clone(path), name)...)
		}
	}
}

var problemURI = regexp.MustCompile(`/problems/[a-z0-9-]+`)

// addSpec adds the names in the OpenAPI document, and the pages that it does not list.
func (s names) addSpec(t *testing.T, n *testcluster.Node) {
	for _, page := range []string{"/", "/metrics", "/problems", "/spec", "/spec.json", "/spec.yaml", "/ui"} {
		r := send(t, n.API, "GET "+page, "")
		if r.status == http.StatusOK {
			s.add("route GET", page)
		}
		for _, uri := range problemURI.FindAllString(r.body, -1) {
			if r.status == http.StatusOK && page != "/spec.yaml" { // YAML breaks lines anywhere
				s.add("problem", uri)
			}
		}
	}
	spec, err := openapi3.NewLoader().LoadFromData([]byte(send(t, n.API, "GET /spec", "").body))
	check(t, err)
	for path, item := range spec.Paths.Map() {
		for method, operation := range item.Operations() {
			route := method + " " + path
			s.add("route", route)
			s.add("operation", route, operation.OperationID)
			for _, p := range operation.Parameters {
				s.addSchema("parameter "+route+" "+p.Value.Name, p.Value.Schema.Value)
			}
			for status, response := range operation.Responses.Map() {
				for header := range response.Value.Headers {
					s.add("header", route, status, header)
				}
			}
		}
	}
	for name, schema := range spec.Components.Schemas {
		for field, property := range schema.Value.Properties {
			s.addSchema("field "+name+"."+field, property.Value)
		}
	}
}

func (s names) addSchema(name string, schema *openapi3.Schema) {
	for _, t := range schema.Type.Slice() {
		s.add(name, t)
	}
	for _, alternative := range schema.AnyOf {
		s.addSchema(name, alternative.Value)
	}
	for _, value := range schema.Enum {
		s.add(fmt.Sprint(name, "=", value))
	}
}

// addResponses adds the headers that a follower really sends.
func (s names) addResponses(t *testing.T, nodes []*testcluster.Node) {
	for _, request := range []string{"PUT /api/kv/k", "GET /api/consistent_read/k", "GET /api/read/k", "GET /api/kv/k", "GET /api/kv/missing"} {
		testcluster.Eventually(t, "a follower responds to "+request, func(context.Context) error {
			follower := nodes[int(statusOf(t, nodes[0]).LeaderID)%len(nodes)]
			r := send(t, follower.API, request, "")
			if status := statusOf(t, follower); r.status > 404 || status.LeaderID == 0 || status.LeaderID == status.NodeID {
				return fmt.Errorf("status %d, leader %d", r.status, status.LeaderID)
			}
			for header := range r.header {
				if strings.HasPrefix(header, "Balsa-") && header != "Balsa-Leader-Contact" || header == "Etag" {
					s.add("header", request, header)
				}
			}
			return nil
		})
	}
}

// violation is a history in which a read misses an acknowledged write.
const violation = `{"format":"balsa-history","version":2}
{"op":{"client":1,"call":1,"return":2,"input":{"kind":"put","key":"a","value":"x"},"output":{"outcome":"ok","revision":5}}}
{"op":{"client":2,"call":3,"return":4,"input":{"kind":"get","key":"a"},"output":{"outcome":"ok"}}}
`

// addResults runs commands, and adds their exit codes and the fields of their JSON output.
func (s names) addResults(t *testing.T, program string, nodes []*testcluster.Node) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "violation.jsonl"), violation)
	result := func(line string, flags ...string) {
		args := strings.Fields(line)
		r := run(t, dir, program, slices.Concat(args, flags, []string{"--output", "json"})...)
		s.add("exit", line+":", fmt.Sprint(r.code))
		if r.stdout != "" {
			s.addFields("output "+args[0]+" ", decode[any](t, r.stdout))
		}
	}
	waitForTransactions(t, nodes[0])
	for _, line := range []string{
		"put key value --retry", "put key value --retry --if-revision 1", "get key", "get missing", "get",
		"txn --put other=value --retry", "backup backup", "del key --retry", "remove 9", "status", "members",
		"bench --requests 10 --warmup 0s --keys 2 --connections 1",
	} {
		result(line, "--endpoints", endpoints(nodes...), "--timeout", "1m")
	}
	for _, line := range []string{"version", "inspect backup", "check violation.jsonl", "sim --seed 1 --ticks 10"} {
		result(line)
	}
	result("torture --workload registers --duration 1s --rate 100", "--endpoints", endpoints(nodes...))
}

// changing matches the fields that are present or not, depending on timing. Those of status and
// members are also in the OpenAPI document.
var changing = regexp.MustCompile(`^output (status|members) \.(advice|events|facts|view|members\.(note|caught_up_percent))|^output bench \.runs\.(errors\.|note|leader_syncs)`)

// addFields adds the path of each field in a JSON value.
func (s names) addFields(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			if path := path + "." + name; !changing.MatchString(path) {
				s.add(path)
				s.addFields(path, field)
			}
		}
	case []any:
		for _, element := range value {
			s.addFields(path, element)
		}
	}
}

var (
	metricType  = regexp.MustCompile(`(?m)^# TYPE (balsa_\w+ \w+)$`)
	metricLine  = regexp.MustCompile(`(?m)^(balsa_\w+)\{(.*)\} `)
	metricLabel = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

// addMetrics adds the metrics with their types and labels. Only a leader has some of them.
func (s names) addMetrics(t *testing.T, nodes []*testcluster.Node) {
	for _, n := range nodes {
		text := send(t, n.API, "GET /metrics", "").body
		for _, m := range metricType.FindAllStringSubmatch(text, -1) {
			s.add("metric", m[1])
		}
		for _, m := range metricLine.FindAllStringSubmatch(text, -1) {
			for _, label := range metricLabel.FindAllStringSubmatch(m[2], -1) {
				s.add("label", m[1], label[1])
				if label[1] == "outcome" || label[1] == "role" { // the values of other labels depend on the run
					s.add("label", m[1], label[1]+"="+label[2])
				}
			}
		}
	}
}
