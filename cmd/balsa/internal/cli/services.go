package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"path"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/cmd/balsa/internal/cli/supervise"
	"balsa/cmd/internal/logqueue"
)

// The keys of registered services are services/NAME/INSTANCE. Other programs may read and write
// them, too: see serviceKeysHelp. The directory in a name precedes servicesPrefix, so that
// the service shop/web is within the prefix shop/.
const servicesPrefix = "services/"

// serviceRecord is the value of a registered instance. Programs may add other fields.
type serviceRecord struct {
	Address string `json:"address"`
}

const serviceKeysHelp = `Each instance is a key, services/NAME/INSTANCE, with a value such as {"address":"10.0.0.5:8080"}.
The key belongs to a session that its owner renews, and the value may have more fields.
To follow a service's instances, run: balsa watch services/NAME/

The keys of a name such as shop/web are shop/services/web/INSTANCE, so a client that is limited to
the prefix shop/ can use them. balsa services shop/ lists all of these services.`

func newRegister() *cobra.Command {
	r := &registerCommand{}
	cmd := &cobra.Command{
		Use:        "register NAME --address HOST:PORT [flags] [-- COMMAND...]",
		SuggestFor: []string{"services register", "announce"},
		Short:      "Register an instance of a service while a command runs",
		Long: `Register an instance of the service NAME, and run a command, usually the service itself. The
registration ends with the command or, without one, with Ctrl-C. balsa exits with the command's
exit code, or with 0 if there is no command.

After SIGINT or SIGTERM, balsa removes the instance before the command gets the signal. If balsa
is killed, so is the command.

` + jobHelp + `

If the machine fails, the registration disappears after --ttl and a few seconds. If the cluster
becomes unavailable, the command continues to run, and balsa registers it again later. It also
does so if you delete or overwrite the key.

` + atBootHelp + `

` + serviceKeysHelp,
		Example: `  balsa register web --address 10.0.0.5:8080 -- ./web --port 8080
  balsa services web`,
		Args: wordsBeforeCommand(false, "the name of a service"),
		RunE: r.run,
	}
	cmd.GroupID = groupClient
	cmd.Flags().StringVar(&r.address, "address", "", "where clients reach this instance, as `HOST:PORT`; required")
	cmd.Flags().StringVar(&r.instance, "instance", "", "`name` of this instance, which must be unique in the service (default: the address)")
	addSessionFlag(cmd, &r.ttl, "how long the registration remains if this process dies or loses its connection")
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
	c, err := r.openLongLived(cmd)
	if err != nil {
		return err
	}
	inUse, ended := context.WithCancel(context.WithoutCancel(cmd.Context()))
	var keeping sync.WaitGroup
	unlist := func() {
		ended()
		keeping.Wait()
	}
	s := supervise.New(cmd.Context(), supervise.Config{Notices: c.notices, Contain: true, BeforeStop: unlist})
	defer s.Close()
	defer c.Close() // first: the supervisor keeps a closed stderr from ending the process
	defer unlist()
	program, err := newProgram(cmd, args[1:])
	if err != nil {
		return err
	}
	session, err := r.register(s.Context(), c, key, value)
	if err != nil {
		return r.failure(s, err)
	}
	keeping.Go(func() {
		c.closeSession(r.keepRegistered(inUse, c, session, key, value))
		deleteIfDetached(c, key)
	})
	if program != nil {
		program.Env = r.jobEnvironment()
		return s.Run(program, nil)
	}
	fmt.Fprintf(logqueue.LastWords{Out: cmd.OutOrStdout()}, "registered %s\n", word(key))
	<-s.Context().Done()
	return nil
}

// register writes the record of the instance in a new session. It replaces the record of an earlier
// process, which may have been killed a moment ago.
func (r *registerCommand) register(ctx context.Context, c *longLivedClient, key, value []byte) (*client.Session, error) {
	session, err := c.openSession(ctx, r.ttl)
	if err != nil {
		return nil, err
	}
	if _, err := session.Put(ctx, key, value); err != nil {
		_ = c.endSession(session) // the first error explains more
		return nil, err
	}
	return session, nil
}

// keepRegistered registers the instance again whenever its session or its key is lost. When ctx
// ends, it returns the last session.
func (r *registerCommand) keepRegistered(ctx context.Context, c *longLivedClient, session *client.Session, key, value []byte) *client.Session {
	var unlisted outage
	for {
		var err error
		select {
		case <-ctx.Done():
		case <-time.After(r.ttl / 3):
			err = reclaim(ctx, c, session, key, value)
		case <-session.Context().Done():
			var again *client.Session
			if again, err = r.register(ctx, c, key, value); err == nil {
				session = again
			}
		}
		switch {
		case ctx.Err() != nil:
			return session
		case err == nil || errors.Is(err, client.ErrConflict): // another process has registered the instance
			unlisted.end(c.notices, word(key)+" is registered again")
		default:
			unlisted.report(c.notices, "%s may not be registered: %v; trying again", word(key), r.withAdvice(err))
			pause(ctx, retryPause)
		}
	}
}

// isDetached reports whether no process keeps a key alive. The session of a key with a ttl of its own has the
// number of its revision.
func isDetached(item client.Item) bool { return item.Session == 0 || item.Session == item.Revision }

// reclaim writes the record again if its key is edited, detached or missing. A person may have overwritten or deleted
// it, or another process with the same instance name may have ended.
func reclaim(ctx context.Context, c *longLivedClient, session *client.Session, key, value []byte) error {
	item, err := c.Get(ctx, key)
	isEdited := item.Session == session.ID() && !bytes.Equal(item.Value, value)
	if !isEdited && !isDetached(item) || err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	_, err = c.Txn(ctx, client.Txn{
		If:   []client.Condition{{Key: key, Revision: item.Revision}},
		Then: []client.Op{{Key: key, Value: value, Session: session.ID()}},
	})
	return err
}

// deleteIfDetached deletes a key that has left its session since the last call of reclaim: a client has given it a
// ttl, or has deleted it and written it again.
func deleteIfDetached(c *longLivedClient, key []byte) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second+2*c.latency)
	defer cancel()
	if item, err := c.Get(ctx, key); err == nil && isDetached(item) {
		if _, err := c.CompareAndDelete(ctx, key, item.Revision); err != nil && !errors.Is(err, client.ErrConflict) {
			notice(c.notices, "%s was overwritten, and may stay until you delete it: %v", word(key), err)
		}
	}
}

// record returns the key and the value of the instance.
func (r *registerCommand) record(cmd *cobra.Command, name string) (key, value []byte, err error) {
	if _, port, err := net.SplitHostPort(r.address); err != nil || port == "" {
		return nil, nil, usageErrorf(cmd, "invalid --address %q: want HOST:PORT, such as 10.0.0.5:8080", r.address)
	}
	directory, service := path.Split(name)
	if service == "" {
		return nil, nil, usageErrorf(cmd, "invalid name of a service %q: it must not be empty or end with a slash", name)
	}
	value, err = json.Marshal(serviceRecord{r.address})
	return []byte(directory + servicesPrefix + service + "/" + cmp.Or(r.instance, r.address)), value, err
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
			if len(args) == 0 {
				return k.printServices(cmd, "", servicesPrefix)
			}
			directory, service := path.Split(args[0])
			if directory != "" && service == "" {
				return k.printServices(cmd, directory, directory+servicesPrefix)
			}
			return k.printServices(cmd, directory, directory+servicesPrefix+service+"/")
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

// cell quotes text with control characters, even for a pipe: a line break would forge a row, and grep
// passes escape codes on to the terminal.
func cell(text string) string {
	if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) || reordersText(r) }) {
		return word([]byte(text))
	}
	return text
}

func (k *keyCommand) printServices(cmd *cobra.Command, directory, prefix string) error {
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
		service, instance, _ := strings.Cut(strings.TrimPrefix(string(item.Key), directory+servicesPrefix), "/")
		service = directory + service
		var record serviceRecord
		if json.Unmarshal(item.Value, &record) != nil {
			continue // another program has written it
		}
		if k.output == outputJSON {
			err = printLine(cmd.OutOrStdout(), serviceInstance{service, instance, record})
		} else {
			_, err = fmt.Fprintf(table, "%s\t%s\t%s\n", cell(service), cell(record.Address), cell(instance))
		}
		if err != nil {
			return err
		}
	}
	return table.Flush()
}
