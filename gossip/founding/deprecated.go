// Package founding is the name that package bootstrap had in release 743903b.
//
// Deprecated: Use package [bootstrap].
package founding

import "balsa/gossip/bootstrap"

// The types of package bootstrap.
type (
	Config  = bootstrap.Config
	Founder = bootstrap.Coordinator
	Plan    = bootstrap.Plan
	Server  = bootstrap.Server
	View    = bootstrap.View
)

// MaxServers is [bootstrap.MaxServers].
const MaxServers = bootstrap.MaxServers

// ErrCorrupt is [bootstrap.ErrCorrupt].
var ErrCorrupt = bootstrap.ErrCorrupt

// Start calls [bootstrap.Start].
func Start(config Config) (*Founder, error) { return bootstrap.Start(config) }

// DecodePlan calls [bootstrap.DecodePlan].
func DecodePlan(b []byte) (Plan, error) { return bootstrap.DecodePlan(b) }
