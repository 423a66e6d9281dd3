package cli

import (
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spf13/cobra"

	"balsa/cmd/internal/labsite"
	"balsa/raft/sim"
)

const labPackage = "./cmd/balsa-lab"

func newLab() *cobra.Command {
	var address, out, exercise, dir string
	cmd := &cobra.Command{
		Use:     "lab",
		Short:   "Move a cluster step by step, in the browser",
		GroupID: groupLearn,
		Long: `Serve the lab and the book on this machine. The first page is chapter 0 of the book, "Raft in
ten minutes", which links to both. In the lab, you decide what happens next in a simulated
cluster: which message arrives, which node crashes. Each step shows the line of the source
code that decided its result, and you can switch rules of Raft off.

With --out, the lab is written to a directory instead, as a static site for any web server.
Only files that this command wrote earlier are replaced, and only if you have not changed them.

In a checkout of balsa, the lab is built from its source code, which needs Go. Elsewhere, it
comes from the release archive that contains this program.

With --exercise, the lab is the first page, and runs your own code: see balsa exercise. That
always needs Go.`,
		Example: `  balsa lab
  balsa lab --addr 127.0.0.1:8000
  balsa lab --out site
  balsa lab --exercise your-raft`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			given := cmd.Flags().Changed
			switch {
			case given("out") && given("addr"):
				return usageErrorf(cmd, "--out cannot be combined with --addr: it does not serve the page")
			case given("out") && out == "":
				return usageErrorf(cmd, "--out needs the name of a directory")
			case given("exercise") && exercise == "":
				return usageErrorf(cmd, "--exercise needs the name of an exercise, such as your-raft")
			case given("dir") && !given("exercise"):
				return usageErrorf(cmd, "--dir needs --exercise")
			}
			if files := releasedLab(); files != nil && exercise == "" {
				return openReleasedLab(cmd, files, address, out)
			}
			arguments := []string{"--addr", address}
			if out != "" {
				target, err := filepath.Abs(out) // the program runs in another directory
				if err != nil {
					return err
				}
				arguments = []string{"--out", target}
			}
			if exercise != "" {
				folder, err := exercisesDir(dir)
				if err != nil {
					return usageErrorf(cmd, "%w", err)
				}
				arguments = append(arguments, "--exercise", filepath.Join(folder, exercise))
			}
			return runFromCheckout(cmd, labPackage, arguments)
		},
	}
	cmd.Flags().StringVar(&address, "addr", sim.LabAddress, "address to serve the page on")
	cmd.Flags().StringVar(&out, "out", "", "write the page to this `directory` instead of serving it")
	cmd.Flags().StringVar(&exercise, "exercise", "", "run your own code of the exercise with this `name`")
	addExercisesDirFlag(cmd, &dir)
	return cmd
}

// releasedLab returns the built lab of the release archive. It returns nil if there is none, or
// if the user can build it from a checkout, whose changes it would lack.
func releasedLab() fs.FS {
	dir := besideProgram(archiveLab, "lab.wasm")
	source, noSource := findSource(labPackage)
	_, noGo := exec.LookPath("go")
	if dir == "" || noSource == nil && !source.released && noGo == nil {
		return nil
	}
	return os.DirFS(dir)
}

// openReleasedLab serves the files, or writes them to the directory out if that is not empty.
func openReleasedLab(cmd *cobra.Command, files fs.FS, address, out string) error {
	if out != "" {
		return labsite.Export(cmd.OutOrStdout(), out, files, func() (fs.FS, error) { return files, nil })
	}
	return labsite.Serve(cmd.Context(), cmd.OutOrStdout(), address, func() (http.Handler, error) { return http.FileServerFS(files), nil })
}
