package main

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"balsa/raft/sim"
)

func newLab() *cobra.Command {
	var address, out string
	cmd := &cobra.Command{
		Use:     "lab",
		Short:   "Move a cluster step by step, in the browser",
		GroupID: groupLearn,
		Long: `Build the lab and serve it on this machine. In the lab, you decide what happens next in a
simulated cluster: which message arrives, which node crashes. Each step shows the line of
the source code that decided its result, and you can switch rules of Raft off.

With --out, the lab is written to a directory instead, as a static site for any web server.
Only files that this command wrote earlier are replaced, and only if you have not changed them.

Run this command in a checkout of balsa.`,
		Example: `  balsa lab
  balsa lab --addr 127.0.0.1:8000
  balsa lab --out site`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case !cmd.Flags().Changed("out"):
				return runFromCheckout(cmd, "./cmd/balsa-lab", []string{"--addr", address})
			case cmd.Flags().Changed("addr"):
				return usageErrorf(cmd, "--out cannot be combined with --addr: it does not serve the page")
			case out == "":
				return usageErrorf(cmd, "--out needs the name of a directory")
			}
			dir, err := filepath.Abs(out) // the program runs in another directory
			if err != nil {
				return err
			}
			return runFromCheckout(cmd, "./cmd/balsa-lab", []string{"--out", dir})
		},
	}
	cmd.Flags().StringVar(&address, "addr", sim.LabAddress, "address to serve the page on")
	cmd.Flags().StringVar(&out, "out", "", "write the page to this `directory` instead of serving it")
	return cmd
}
