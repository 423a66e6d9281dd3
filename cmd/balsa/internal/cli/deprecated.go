package cli

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/wire"
)

// This file contains the names of release 743903b that were renamed later. The help omits them.

// formerFlags maps the former names of the flags of a command to the current ones.
type formerFlags map[string]string

var renamedFlags = map[string]formerFlags{
	"serve": {
		"failover-hint": "fast-failover",
		"heartbeat":     "heartbeat-interval",
		"log-tail":      "log-retention",
		"node-id":       "node-name",
		"witness":       "log-loss-detection",
	},
	"check": {"shrink": "counterexample"},
	"sim":   {"pool": "max-nodes"},
}

// addFormerFlags adds a hidden flag for each former name. Like any flag, it then gets a variable
// and a key in the configuration file.
func addFormerFlags(cmd *cobra.Command) formerFlags {
	renamed := renamedFlags[cmd.Name()]
	for former, current := range renamed {
		f := cmd.Flags().Lookup(current)
		setAs := new(string)
		cmd.Flags().AddFlag(&pflag.Flag{
			Name: former, Usage: "former name of --" + current, Hidden: true,
			Value: sharedValue{f.Value, former, setAs}, DefValue: f.DefValue, NoOptDefVal: f.NoOptDefVal,
		})
		f.Value = sharedValue{f.Value, current, setAs}
	}
	return renamed
}

// merge marks both names of a flag as given if one is, so that a source of lower precedence sets
// neither.
func (renamed formerFlags) merge(flags *pflag.FlagSet, given map[*pflag.Flag]bool) {
	for former, current := range renamed {
		a, b := flags.Lookup(former), flags.Lookup(current)
		if given[a] || given[b] {
			given[a], given[b] = true, true
		}
		b.Changed = a.Changed || b.Changed
	}
}

// sharedValue is the value of a flag under one of its two names.
type sharedValue struct {
	pflag.Value
	name string
	// setAs is the name under which the value was set last, or "".
	setAs *string
}

// Set implements [pflag.Value]. It fails if the other name has set another value.
func (v sharedValue) Set(text string) error {
	before := v.String()
	if err := v.Value.Set(text); err != nil {
		return err
	}
	if other := *v.setAs; other != "" && other != v.name && v.String() != before {
		return fmt.Errorf("%s is another name for the same setting, and is %q: remove one of them", other, before)
	}
	*v.setAs = v.name
	return nil
}

// addLeaseFlag adds get --lease, which asks for the linearizable read that is the default anyway.
func addLeaseFlag(flags *pflag.FlagSet, lease *bool) {
	flags.BoolVar(lease, "lease", false, "former way to ask for a linearizable read")
	flags.Lookup("lease").Hidden = true
}

// withFormerFields returns the JSON of balsa status: the overview, in which each member also has
// the field responds under its former name.
func withFormerFields(overview wire.Overview) any {
	type member struct {
		wire.MemberReport
		Answers bool `json:"answers"`
	}
	members := make([]member, len(overview.Members))
	for i, m := range overview.Members {
		members[i] = member{m, m.Responds}
	}
	return struct {
		wire.Overview
		Members []member `json:"members"`
	}{overview, members}
}
