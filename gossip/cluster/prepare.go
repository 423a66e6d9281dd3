package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"balsa/gossip"
	"balsa/raft/logstore"
	"balsa/rpc"
)

// Prepared contains the arguments for [Open].
type Prepared struct {
	// Config has an open RPC.Listener, the Gossip.RPCAddr to advertise, and the Log.FS for all stores.
	Config Config
	// Log locks the data directory.
	Log *logstore.Store

	// disk is nil if the owner has its own Config.Log.FS.
	disk *guardedFS
}

// Prepare checks the settings, opens the RPC port, and tries the gossip port. Only then does it touch the data
// directory, and open the log. The owner can check its own state before it calls [Open]. After an error,
// a given RPC.Listener is closed.
//
// For keptTables, see [NewFS]. The stores cannot be closed while they wait for a missing file. They call
// stuck repeatedly then, with the error for an owner that is stopping and gives up.
func Prepare(ctx context.Context, cfg Config, keptTables int, stuck func(error)) (*Prepared, error) {
	return prepare(ctx, cfg, keptTables, stuck, Config.CheckNotReplica)
}

func prepare(
	ctx context.Context, cfg Config, keptTables int, stuck func(error), checkDir func(Config) error,
) (_ *Prepared, err error) {
	p := &Prepared{Config: cfg}
	defer func() {
		if err != nil {
			_ = p.Close()
		}
	}()
	c := &p.Config
	c.Logger = cmp.Or(c.Logger, slog.Default())
	if err := cmp.Or(ctx.Err(), c.Validate(ctx, c.missingSecurity())); err != nil {
		return nil, err
	}
	if err := c.openPorts(ctx); err != nil {
		return nil, err
	}
	if err := checkDir(*c); err != nil {
		return nil, err
	}
	if c.Log.FS == nil {
		c.Log.FS = NewFS(c.DataDir, keptTables, func(missing string) {
			stuck(fmt.Errorf("stopped without closing the data directory, because %s was deleted, moved or replaced",
				missing))
		}, c.Logger)
		p.disk = c.Log.FS.(*guardedFS)
		if c.wrapFS != nil {
			p.disk.FS = c.wrapFS(p.disk.FS)
		}
		// Pebble keeps up to six files of this size for good.
		c.Log.MemTableBytes = fitted(c.Log.MemTableBytes, logstore.DefaultMemTableBytes,
			p.disk.sizeOfDisk(c.DataDir)/32)
	}
	c.Log.NodeID = c.ID
	c.Log.Logger = c.Logger
	if p.Log, err = logstore.Open(filepath.Join(c.DataDir, "log"), c.Log); err != nil {
		return nil, err
	}
	return p, nil
}

// openPorts opens the RPC port, tries the gossip port, and completes the settings that depend on the addresses.
func (c *Config) openPorts(ctx context.Context) (err error) {
	port := c.rpcPort()
	if c.RPC.Listener == nil {
		if c.RPC.Listener, err = port.listen(ctx, rpc.Listen, c.Logger); err != nil {
			return err
		}
	}
	c.RPCAddr = port.Addr
	c.Gossip.RPCAddr = port.Advertised(c.RPC.Listener)
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if _, local, _ := c.resolveLoopback(lookup, hostOf(c.GossipAddr)); local {
		c.Gossip.Timing = gossip.TimingLocal
	}
	if c.Gossip.Transport != nil {
		return nil
	}
	return c.gossipPort().try(ctx, c.Logger) // gossip opens it only after the data directory is written
}

// Close closes the RPC port, the log and the file system. Close the [Server] and all other stores first.
func (p *Prepared) Close() (err error) {
	if l := p.Config.RPC.Listener; l != nil {
		_ = l.Close() // a Server has closed it already
	}
	if p.Log != nil {
		err = p.Log.Close()
	}
	if p.disk != nil {
		err = errors.Join(err, p.disk.Close())
	}
	return err
}
