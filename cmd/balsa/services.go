package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/cmd/balsa/internal/supervise"
)

// The keys of registered services are services/NAME/INSTANCE. Other programs may read and write
// them, too: docs/locks.md describes them.
const servicesPrefix = "services/"

// serviceRecord is the value of a registered instance. Programs may add other fields.
type serviceRecord struct {
	Address string `json:"address"`
}

const serviceKeysHelp = `Each instance is a key, services/NAME/INSTANCE, with a value such as {"address":"10.0.0.5:8080"}.
To follow the instances of a service, run: balsa watch services/NAME/`

func newRegister() *cobra.Command {
	r := &registerCommand{}
	cmd := &cobra.Command{
		Use:        "register NAME --address HOST:PORT [flags] [-- COMMAND...]",
		SuggestFor: []string{"services register", "announce"},
		Short:      "Register an instance of a service while a command runs",
		Long: `Register an instance of the service NAME, and run a command, usually the service itself. The
registration ends with the command or, without one, with Ctrl-C. The exit code is that of the
command.

If the machine fails, the registration disappears after --ttl and a few seconds. If the cluster is
unavailable, the command continues to run, and balsa registers it again later.

` + serviceKeysHelp,
		Example: `  balsa register web --address 10.0.0.5:8080 -- ./web --port 8080
  balsa services web`,
		Args: wordsBeforeCommand(false, "the name of a service"),
		RunE: r.run,
	}
	cmd.GroupID = groupClient
	cmd.Flags().StringVar(&r.address, "address", "", "where clients reach this instance, as `HOST:PORT`; required")
	cmd.Flags().StringVar(&r.instance, "instance", "", "`name` of this instance, which must be unique in the service (default: the address)")
	addSessionFlag(cmd.Flags(), &r.ttl, "how long the registration remains if this process dies or loses its connection")
	r.addFlags(cmd.Flags())
	fromEnvironment(cmd, "register")
	return cmd
}

// registerCommand is one run of balsa register.
type registerCommand struct {
	connection
	address, instance string
	ttl               time.Duration
}

func (r *registerCommand) run(cmd *cobra.Command, args []string) error {
	key, value, err := r.record(cmd, args[0])
	if err != nil {
		return err
	}
	r.retry = true
	c, err := r.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	program, err := r.newProgram(context.WithoutCancel(cmd.Context()), cmd, args[1:])
	if err != nil {
		return err
	}
	s := supervise.New(cmd.Context())
	defer s.Close()
	session, err := r.register(s.Context(), c, key, value)
	if err != nil {
		return r.failure(s, err)
	}
	inUse, ended := context.WithCancel(context.WithoutCancel(cmd.Context()))
	var keeping sync.WaitGroup
	keeping.Go(func() {
		closeSession(cmd, r.keepRegistered(inUse, c, session, key, value))
	})
	if program == nil {
		fmt.Fprintf(cmd.OutOrStdout(), "registered %s\n", word(key))
		<-s.Context().Done()
	} else {
		err = s.Run(program, nil)
	}
	ended()
	keeping.Wait()
	return err
}

// register writes the record of the instance in a new session. It replaces the record of an earlier
// process, which may have been killed a moment ago.
func (r *registerCommand) register(ctx context.Context, c *client.Client, key, value []byte) (*client.Session, error) {
	session, err := c.OpenSession(ctx, r.ttl)
	if err != nil {
		return nil, err
	}
	if _, err := session.Put(ctx, key, value); err != nil {
		_ = session.Close(ctx) // the first error explains more
		return nil, err
	}
	return session, nil
}

// keepRegistered registers the instance again whenever its session or its key is lost. The key can
// be deleted by hand, or by another process with the same instance name that has ended. When ctx
// ends, keepRegistered returns the last session.
func (r *registerCommand) keepRegistered(ctx context.Context, c *client.Client, session *client.Session, key, value []byte) *client.Session {
	for {
		select {
		case <-ctx.Done():
			return session
		case <-session.Context().Done():
		case <-time.After(r.ttl / 3):
			if _, err := c.Get(ctx, key); errors.Is(err, client.ErrNotFound) {
				_, _ = session.Create(ctx, key, value) // if it fails, the next attempt follows soon
			}
			continue
		}
		again, err := r.register(ctx, c, key, value)
		if err == nil {
			session = again
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// record returns the key and the value of the instance.
func (r *registerCommand) record(cmd *cobra.Command, name string) (key, value []byte, err error) {
	if _, port, err := net.SplitHostPort(r.address); err != nil || port == "" {
		return nil, nil, usageErrorf(cmd, "invalid --address %q: want HOST:PORT, such as 10.0.0.5:8080", r.address)
	}
	if name == "" || strings.Contains(name, "/") {
		return nil, nil, usageErrorf(cmd, "invalid name of a service %q: it must not be empty or contain a slash", name)
	}
	value, err = json.Marshal(serviceRecord{r.address})
	return []byte(servicesPrefix + name + "/" + cmp.Or(r.instance, r.address)), value, err
}

func newServices() *cobra.Command {
	var k keyCommand
	cmd := &cobra.Command{
		Use:        "services [NAME]",
		SuggestFor: []string{"catalog services", "catalog nodes", "discover"},
		Short:      "List the registered instances of services",
		Long: `List the registered instances of the service NAME, or of all services.

` + serviceKeysHelp,
		Example: `  balsa services
  balsa services web --output json`,
		Args: optional("the name of a service"),
		RunE: func(cmd *cobra.Command, args []string) error {
			prefix := servicesPrefix
			if len(args) == 1 {
				prefix += args[0] + "/"
			}
			return k.printServices(cmd, prefix)
		},
	}
	k.addFlags(cmd)
	return cmd
}

// serviceInstance is a line of balsa services with --output json.
type serviceInstance struct {
	Service  string `json:"service"`
	Instance string `json:"instance"`
	serviceRecord
}

func (k *keyCommand) printServices(cmd *cobra.Command, prefix string) error {
	c, err := k.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	table := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 8, 3, ' ', 0)
	if k.output != outputJSON {
		fmt.Fprintln(table, "SERVICE\tADDRESS\tINSTANCE")
	}
	for item, err := range c.All(cmd.Context(), []byte(prefix), client.ListOptions{Limit: pageKeys}) {
		if err != nil {
			return k.connection.withAdvice(err)
		}
		service, instance, _ := strings.Cut(strings.TrimPrefix(string(item.Key), servicesPrefix), "/")
		var record serviceRecord
		if json.Unmarshal(item.Value, &record) != nil {
			continue // another program has written it
		}
		if k.output == outputJSON {
			err = printLine(cmd.OutOrStdout(), serviceInstance{service, instance, record})
		} else {
			_, err = fmt.Fprintf(table, "%s\t%s\t%s\n", service, record.Address, instance)
		}
		if err != nil {
			return err
		}
	}
	return table.Flush()
}
