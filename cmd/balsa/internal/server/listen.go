package server

import (
	"context"
	"net"

	"balsa/gossip/cluster"
)

// ports contains the listeners for HTTP, and the address to announce to clients.
type ports struct {
	api     net.Listener
	health  net.Listener // nil without --health-addr
	apiAddr string
}

func (c Config) apiPort() cluster.Port {
	return cluster.Port{
		Setting:          "--api-addr",
		Addr:             c.APIAddr,
		AdvertiseSetting: c.Wording.Settings["Gossip.APIAddr"],
		Advertise:        c.Gossip.APIAddr,
	}
}

func (c Config) healthPort() cluster.Port {
	return cluster.Port{Setting: "--health-addr", Addr: c.HealthAddr}
}

// open opens the ports. Call close even after an error.
func (p *ports) open(ctx context.Context, cfg Config) (err error) {
	if p.api, err = cfg.apiPort().Listen(ctx, cfg.Logger); err != nil {
		return err
	}
	p.apiAddr = cfg.apiPort().Advertised(p.api)
	if cfg.HealthAddr != "" {
		p.health, err = cfg.healthPort().Listen(ctx, cfg.Logger)
	}
	return err
}

func (p *ports) close() {
	for _, l := range []net.Listener{p.api, p.health} {
		if l != nil {
			_ = l.Close() // api.Serve may have closed it already
		}
	}
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}
