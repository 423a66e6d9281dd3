package main

import (
	"github.com/spf13/cobra"

	"balsa/raft/sim"
)

func newLab() *cobra.Command {
	var address string
	cmd := &cobra.Command{
		Use:     "lab",
		Short:   "Move a cluster step by step, in the browser",
		GroupID: groupLearn,
		Long: `Build the lab and serve it on this machine. In the lab, you decide what happens next in a
simulated cluster: which message arrives, which node crashes. Each step shows the line of
the source code that decided its result, and you can switch rules of Raft off.

Run this command in a checkout of balsa.`,
		Example: `  balsa lab
  balsa lab --addr 127.0.0.1:8000`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runFromCheckout(cmd, "./cmd/balsa-lab", []string{"--addr", address})
		},
	}
	cmd.Flags().StringVar(&address, "addr", sim.LabAddress, "address to serve the page on")
	return cmd
}
