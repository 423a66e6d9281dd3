// Command balsa-exercise lets a reader write a Raft server, and find and fix bugs in copies of
// package raft. "balsa exercise" runs it.
//
//	go run ./cmd/balsa-exercise                    list the exercises
//	go run ./cmd/balsa-exercise start vote.once    write the folder exercises/vote.once
//	go run ./cmd/balsa-exercise check vote.once    check the reader's solution
//	go run ./cmd/balsa-exercise hint vote.once     print the next of three hints
//
// The bugs are mutants, and the checks are those that kill them. So the mutation tests prove
// that each exercise fails at first, and that the real code solves it.
//
// Files: exercises.go (the exercises), folder.go (what "start" writes), source.go (the broken
// copy), check.go, hint.go, result.go (the result of a check), update.go and merge.go (a folder from
// an earlier version).
//
// For your-raft and your-store: course.go (the same three commands), skeleton.go and store.go (what
// "start" writes), check_go.go with the program judge, check_program.go (for other languages),
// replay.go with the program replay, and run.go (run and torture) with the program cluster. build.go
// builds the last two. The engine of the course is in cmd/internal/course.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"balsa/cmd/internal/course/judge"
)

const usage = `usage: balsa exercise [list] [--dir DIR]
       balsa exercise start NAME [--dir DIR] [--language go|python|other]
       balsa exercise check NAME [--dir DIR] [--json] [--seeds FIRST-LAST]
       balsa exercise hint NAME [--dir DIR]
       balsa exercise replay your-raft|your-store [--dir DIR]
       balsa exercise run your-raft|your-store [--dir DIR] [--base-api-port PORT]
       balsa exercise torture your-raft|your-store [--dir DIR] [-- FLAGS OF TORTURE]

Write your own Raft, or fix bugs in a copy of balsa's. For more, run: balsa exercise --help`

// errUnsolved means that a check has failed, and that this has been reported.
var errUnsolved = errors.New("not solved yet")

// The working directory is the root of the module.
func main() {
	switch err := run(os.Stdout, ".", os.Args[1:]); {
	case errors.Is(err, errUnsolved):
		os.Exit(1)
	case errors.Is(err, errReported):
		os.Exit(2)
	case err != nil:
		fmt.Fprint(os.Stderr, "balsa exercise: ", printableLines(err.Error()))
		os.Exit(2)
	}
}

// options are the flags.
type options struct {
	// dir contains the folders of the exercises.
	dir   string
	json  bool
	seeds *judge.Seeds // nil: the default
	// language is a key of languages, or empty.
	language string
	port     *int // of run; nil: the default
	// tortureFlags are the words after --.
	tortureFlags []string
}

// parse separates the flags, which may be anywhere, from the other words.
func parse(arguments []string) (o options, words []string, err error) {
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&o.dir, "dir", workDir, "")
	flags.StringVar(&o.language, "language", "", "")
	flags.BoolVar(&o.json, "json", false, "")
	flags.Func("seeds", "", func(text string) error {
		o.seeds = new(judge.Seeds)
		return o.seeds.Set(text)
	})
	flags.Func("base-api-port", "", o.setPort)
	if i := slices.Index(arguments, "--"); i >= 0 && slices.Contains(arguments[:i], "torture") {
		arguments, o.tortureFlags = arguments[:i], arguments[i+1:]
	}
	for ; ; arguments = flags.Args()[1:] {
		if err := flags.Parse(arguments); err != nil || flags.NArg() == 0 {
			return o, words, err
		}
		words = append(words, flags.Arg(0))
	}
}

func run(out io.Writer, root string, arguments []string) error {
	o, words, err := parse(arguments)
	if errors.Is(err, flag.ErrHelp) || asksForHelp(words) {
		_, err := fmt.Fprintln(out, usage)
		return err
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, usage)
	}
	if len(words) == 1 && (words[0] == "run" || words[0] == "torture") {
		words = append(words, judge.Exercise)
	}
	checks := len(words) == 2 && words[0] == "check"
	switch {
	case o.json && !checks:
		return errors.New("--json is for check only")
	case o.seeds != nil && (!checks || words[1] != judge.Exercise && words[1] != judge.StoreExercise):
		return errors.New("--seeds is for check " + judge.Exercise + " and " + judge.StoreExercise + " only")
	case o.language != "" && !slices.Equal(words, []string{"start", judge.Exercise}):
		return errors.New("--language is for start " + judge.Exercise + " only: the other commands find the language in your folder")
	case o.language != "" && languages[o.language] == nil:
		return fmt.Errorf("there is no skeleton for --language %q: use go, python, or other for any other language", o.language)
	case o.port != nil && (len(words) == 0 || words[0] != "run"):
		return errors.New("--base-api-port is for run only")
	case len(words) == 0, len(words) == 1 && words[0] == "list":
		return list(out, root, o)
	case len(words) != 2 || courseCommands[words[0]] == nil:
		return errors.New("invalid arguments\n" + usage)
	case words[1] == judge.Exercise:
		return courseCommands[words[0]](out, courseFolder(root, o))
	case words[1] == judge.StoreExercise:
		return courseCommands[words[0]](out, storeFolder(root, o))
	case repairCommands[words[0]] == nil:
		return fmt.Errorf("%s is only for your own server: name %s or %s", words[0], judge.Exercise, judge.StoreExercise)
	}
	e, err := find(words[1])
	if err != nil {
		return err
	}
	f, err := openFolder(root, e)
	if err != nil {
		return err
	}
	return repairCommands[words[0]](out, f.with(o))
}

var (
	repairCommands = map[string]func(io.Writer, folder) error{"start": start, "check": check, "hint": hint}
	courseCommands = map[string]func(io.Writer, folder) error{
		"start": startCourse, "check": checkCourse, "hint": hintCourse, "replay": replayCourse, "run": runCourse, "torture": tortureCourse,
	}
)

func asksForHelp(words []string) bool {
	return slices.Contains(words, "--help") || slices.Contains(words, "-h")
}

func find(name string) (exercise, error) {
	i := slices.IndexFunc(exercises, func(e exercise) bool { return e.Rule == name })
	if i >= 0 {
		return exercises[i], nil
	}
	return exercise{}, fmt.Errorf("there is no exercise %q: \"balsa exercise list\" lists all", name)
}

// list prints the exercises in reading order.
func list(out io.Writer, root string, o options) error {
	listCourse(out, courseFolder(root, o), "Write your own Raft")
	listCourse(out, storeFolder(root, o), "Add clients and snapshots")
	fmt.Fprint(out, "\nEach other exercise is a copy of balsa's Raft with one bug. Find it and fix it.\n\n")
	solved, next := 0, ""
	for _, e := range exercises {
		f, err := openFolder(root, e)
		if err != nil {
			return err
		}
		_, section, err := f.rule()
		if err != nil {
			return err
		}
		section, _, _ = strings.Cut(section, ",")
		mark := " "
		switch p, err := f.with(o).progress(); {
		case err == nil && p.Solved:
			mark = "✓"
			solved++
		case next == "" && err == nil:
			next = f.with(o).Command("check")
		case next == "":
			next = f.with(o).Command("start")
		}
		fmt.Fprintf(out, "%s %-20s %-11s %s\n", mark, e.Rule, section, e.Title)
	}
	fmt.Fprintf(out, "\n%d of %d solved.\n", solved, len(exercises))
	if next != "" {
		fmt.Fprintf(out, "Next: %s\n", next)
	}
	return nil
}
