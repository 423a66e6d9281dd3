package main

import (
	"cmp"
	"context"
	"embed"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"balsa/cmd/balsa-lab/internal/book"
	"balsa/cmd/balsa-lab/internal/intro"
	"balsa/cmd/internal/lab/instrument"
	"balsa/raft/view"
)

//go:embed page/index.html page/[a-z]*.js page/[a-z]*.css
var page embed.FS

// build writes the whole page to an empty directory. The working directory must be in the module.
//
// The core in the page records which lines run, and contains the mutants: see package
// instrument. So the programs with this core are built here, and this one has the real core.
func build(ctx context.Context, dir string) error {
	root, err := moduleRoot(ctx)
	if err != nil {
		return err
	}
	return withOverlay(root, instrument.Build{Core: true}, func(overlay string) error {
		if err := buildPage(ctx, root, dir, overlay); err != nil {
			return err
		}
		return buildSimulator(ctx, root, dir, overlay, "", false)
	})
}

func moduleRoot(ctx context.Context) (string, error) {
	return goCommand(ctx, nil, "list", "-m", "-f", "{{.Dir}}")
}

// withOverlay generates instrumented files, which exist until use returns.
func withOverlay(root string, b instrument.Build, use func(overlay string) error) error {
	generated, err := os.MkdirTemp("", "balsa-lab-source-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(generated)
	overlay, omitted, err := b.Generate(root, generated)
	if err != nil {
		return err
	}
	if len(omitted) > 0 {
		fmt.Printf("you have edited the source: the lab shows your version, but lacks the mutants that no longer fit it, and cannot switch their rules off:\n  %s\n",
			strings.Join(slices.Sorted(maps.Keys(omitted)), "\n  "))
	}
	return use(overlay)
}

// buildPage writes everything but the simulator.
func buildPage(ctx context.Context, root, dir, overlay string) error {
	files, err := fs.Sub(page, "page")
	if err != nil {
		return err
	}
	for _, from := range []fs.FS{files, view.Files} {
		if err := os.CopyFS(dir, from); err != nil {
			return err
		}
	}
	if err := writeBook(root, dir); err != nil {
		return err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	// Without PWD, the go command would resolve symbolic links in root, and ignore the overlay.
	_, err = goCommand(ctx, []string{"PWD=" + root}, "run", "-C", root, "-overlay", overlay, "./cmd/balsa-lab/internal/record", dir)
	return err
}

func writeBook(root, dir string) error {
	pages, err := book.Render(os.DirFS(root))
	if err != nil {
		return err
	}
	text, err := book.Text(os.DirFS(root), "00-ten-minutes.md")
	if err != nil {
		return err
	}
	chapter0, err := intro.Files(text)
	if err != nil {
		return err
	}
	maps.Copy(pages, chapter0)
	for name, content := range pages {
		err = cmp.Or(err, writeFile(filepath.Join(dir, name), content))
	}
	return err
}

// buildSimulator compiles the simulator for the browser. exercise names the student's code in
// the overlay, if there is any. With recorded, it replays a program instead: see answers.go.
func buildSimulator(ctx context.Context, root, dir, overlay, exercise string, recorded bool) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	goroot, err := goCommand(ctx, nil, "env", "GOROOT")
	if err != nil {
		return err
	}
	support, err := os.ReadFile(filepath.Join(goroot, "lib", "wasm", "wasm_exec.js"))
	if err != nil {
		return err
	}
	if err := writeFile(filepath.Join(dir, "wasm_exec.js"), support); err != nil {
		return err
	}
	link, tags := "-ldflags=-s -w -X 'main.exercise="+exercise+"'", "-tags="
	if recorded {
		tags += "recorded"
	}
	_, err = goCommand(ctx, []string{"PWD=" + root, "GOOS=js", "GOARCH=wasm"},
		"build", "-C", root, "-buildvcs=false", "-overlay", overlay, "-trimpath", link, tags,
		"-o", filepath.Join(dir, "lab.wasm"), "./cmd/balsa-lab/internal/wasm")
	return err
}

// goCommand runs the go command and returns its output.
func goCommand(ctx context.Context, environment []string, arguments ...string) (string, error) {
	command := exec.CommandContext(ctx, "go", arguments...)
	command.Env = append(os.Environ(), environment...)
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", strings.Join(arguments, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

func writeFile(file string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o644)
}
