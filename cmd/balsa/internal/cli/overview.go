package cli

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"balsa/api/wire"
)

// overview returns the overview of the first endpoint that responds. If that node has no leader, it may be empty, cut
// off, or left over from an earlier cluster. The result is then the overview that knows most.
func (c *connection) overview(ctx context.Context, cmd *cobra.Command) (wire.Overview, error) {
	first, err := c.open(cmd)
	if err != nil {
		return wire.Overview{}, err
	}
	defer first.Close()
	all := make([]wire.Overview, len(c.endpoints))
	if all[0], err = first.View(ctx); err != nil || all[0].LeaderID != 0 {
		return all[0], c.withAdvice(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var asking sync.WaitGroup
	for i := 1; i < len(all); i++ {
		// With only one endpoint, a client would wait for a node that is down.
		other, err := c.openAt(cmd, slices.Concat(c.endpoints[i:], c.endpoints[:i])...)
		if err != nil {
			break // the same settings have just worked
		}
		asking.Go(func() {
			defer other.Close()
			if all[i], _ = other.View(ctx); all[i].LeaderID != 0 { // after an error, the first overview is enough
				cancel()
			}
		})
	}
	asking.Wait()
	return slices.MaxFunc(all, func(a, b wire.Overview) int {
		return cmp.Or(cmp.Compare(min(a.LeaderID, 1), min(b.LeaderID, 1)), cmp.Compare(responding(a), responding(b)))
	}), nil
}

// responding counts the members that have contributed to an overview.
func responding(o wire.Overview) (members int) {
	for _, m := range o.Members {
		if m.Responds && m.Role != wire.RoleNone {
			members++
		}
	}
	return members
}
