package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// runScript runs a shell command in a folder that has only .ci/run. The user is not root unless USER_ID is 0. Of the programs
// that steps need, only git and those of the step race are there. The programs go, sudo and apt-get just print their arguments.
func runScript(t *testing.T, command string) (output string, err error) {
	t.Helper()
	level.CI(t)
	dir, bin := t.TempDir(), t.TempDir()
	script, err := os.ReadFile("../../../.ci/run")
	err = errors.Join(err, os.Mkdir(filepath.Join(dir, ".ci"), 0o755), os.WriteFile(filepath.Join(dir, ".ci/run"), script, 0o644))
	for name := range strings.FieldsSeq("awk basename bash cat chmod dirname env git grep mktemp rm sed tee touch") {
		program, missing := exec.LookPath(name)
		if missing != nil {
			t.Skip("needs", name)
		}
		err = errors.Join(err, os.Symlink(program, filepath.Join(bin, name)))
	}
	const echo = `echo "ran ${0##*/} $*" >&2`
	for name, text := range map[string]string{"go": echo, "gcc": echo, "fusermount3": echo, "lsof": echo,
		"sudo": echo, "apt-get": echo, "id": `echo "${USER_ID:-1000}"`} {
		err = errors.Join(err, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+text+"\n"), 0o755))
	}
	if err != nil {
		t.Fatal(err)
	}
	shell := exec.Command("bash", "-ec", command)
	shell.Dir, shell.Env = dir, []string{"PATH=" + bin, "HOME=" + dir}
	out, err := shell.CombinedOutput()
	return string(out), err
}

func TestPackagesAreInstalledOnlyWithConsent(t *testing.T) {
	for _, command := range []string{"bash .ci/run compat", "bash .ci/run", "bash .ci/run night docs"} {
		out, err := runScript(t, command)
		if err == nil || strings.Contains(out, "ran sudo") || strings.Contains(out, "ran apt-get") || !strings.Contains(out, "bash .ci/run tools") {
			t.Errorf("%s: %v, want a failure with advice, and nothing installed:\n%s", command, err, out)
		}
	}
	for command, want := range map[string]string{
		"USER_ID=0 bash .ci/run compat": "ran apt-get install -y -qq --no-install-recommends python3\n",
		"CI=true bash .ci/run compat":   "apt-get install -y -qq --no-install-recommends python3\n",
		"bash .ci/run tools":            "ran sudo env DEBIAN_FRONTEND=noninteractive apt-get install",
	} {
		if out, _ := runScript(t, command); !strings.Contains(out, want) { // the steps fail later, without a real go
			t.Errorf("%s: want %q:\n%s", command, want, out)
		}
	}
	if out, err := runScript(t, "bash .ci/run race"); err != nil {
		t.Errorf("a step that has its programs: %v\n%s", err, out)
	}
}

func TestReleasesAreDemandedOnlyIfTheyCanBeHad(t *testing.T) {
	const commit = "git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a; "
	const history = "git init -q; git add .; " + commit + commit
	for _, test := range []struct {
		name, prepare string
		demanded      bool
	}{
		{"no repository", "", false},
		{"new history", history, false},
		{"shallow clone", history + `git clone -q --depth 1 "file://$PWD" clone; cd clone; `, true},
		{"original history", history + `sed -i "s/first_release=.*/first_release=$(git rev-parse HEAD^)/" .ci/run; `, true},
	} {
		out, err := runScript(t, test.prepare+"bash .ci/run race")
		if err != nil || strings.Contains(out, " releases") != test.demanded {
			t.Errorf("%s: %v, want the releases demanded: %t\n%s", test.name, err, test.demanded, out)
		}
	}
}

// stubGo makes the program go list $VERSIONS, of which 1.27.5 is the newest release. It prints the settings of each
// test run, and fails the run if its toolchain is $BROKEN.
const stubGo = `cat >"$PATH/go" <<'END'
#!/bin/sh
case "$*" in
"list -m -versions go") [ -n "$VERSIONS" ] && echo "go $VERSIONS" ;;
list*go@latest) echo 1.27.5 ;;
*"go test ./..."*) echo "tested $GOTOOLCHAIN${GOFLAGS#*auto}"; [ "$GOTOOLCHAIN" != "$BROKEN" ] ;;
esac
END
cat "$PATH/gcc" >"$PATH/curl"; chmod +x "$PATH/curl"
`

func TestNewestGoIncludesTheReleaseCandidate(t *testing.T) {
	const candidate, both = `VERSIONS="1.27.5 1.28rc1" `, "go1.28rc1, go1.27.5"
	for _, test := range []struct {
		variables, want string
		fails           bool
	}{
		{`VERSIONS="1.27rc1 1.27.5"`, "go1.27.5", false},
		{candidate, both, false},
		{candidate + "BROKEN=go1.28rc1", both, true},
		{candidate + "BROKEN=go1.27.5", both, true},
		{candidate + "CI_NEWEST_GO=go1.27.3", "go1.27.3", false},
		{"VERSIONS=", "", true}, // the list cannot be fetched
	} {
		out, err := runScript(t, stubGo+test.variables+" bash .ci/run newest-go")
		var tested []string
		for _, m := range regexp.MustCompile(`(?m)^tested (.*)`).FindAllStringSubmatch(out, -1) {
			tested = append(tested, m[1])
		}
		if got := strings.Join(tested, ", "); got != test.want || (err != nil) != test.fails {
			t.Errorf("%s: tested %q, %v; want %q, failure: %t\n%s",
				test.variables, got, err, test.want, test.fails, out)
		}
	}
}
