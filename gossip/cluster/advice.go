package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"balsa/raft"
	"balsa/raft/logstore"
)

// Wording lets messages name the flags and commands of a program. By default, they name Go fields and methods.
type Wording struct {
	// Settings has the names for fields of [Config], such as "--data-dir" for "DataDir".
	Settings map[string]string
	// Init names the command that creates a cluster.
	Init string
	// Remove tells how to remove this node, and Recover how to recover a cluster from its directory. Both
	// begin with a verb, such as "run".
	Remove, Recover string
	// SetAside tells how to move files out of the way, and begins with a verb, too.
	SetAside func(paths []string) string
}

func (w Wording) setting(field string) string { return cmp.Or(w.Settings[field], "Config."+field) }
func (w Wording) init() string                { return cmp.Or(w.Init, "Replica.Init") }
func (w Wording) remove() string              { return cmp.Or(w.Remove, "call Replica.Remove for this node") }

func (w Wording) recover() string {
	return cmp.Or(w.Recover, `call Restore: see "A lost majority" in docs/use/embedding.md`)
}

func (w Wording) setAside(paths ...string) string {
	if w.SetAside != nil {
		return w.SetAside(paths)
	}
	return `move "` + strings.Join(paths, `" and "`) + `" away`
}

// NewDirectory names the settings that a node needs to join again. The old directory stays, in case it is needed.
func (w Wording) NewDirectory() string {
	return fmt.Sprintf("a new %s and the gossip address of a member as %s", w.setting("DataDir"), w.setting("Seeds"))
}

func (w Wording) replace() string {
	return w.remove() + " on another one, and start this node with " + w.NewDirectory()
}

// WithAdvice adds the remedy to an error of [Prepare], [Open], a [Server] or its Raft node.
func (w Wording) WithAdvice(err error) error {
	correct := fmt.Sprintf("Correct %s or %s", w.setting("ID"), w.setting("DataDir"))
	var advice string
	switch {
	case errors.As(err, new(*raft.DivergedError)):
		advice = "The usual cause is an old copy of a data directory on another node. Keep the directory of this node, " +
			"which may have the only copy of acknowledged commands. To continue without them, " + w.replace()
	case errors.Is(err, logstore.ErrUnusable), errors.Is(err, raft.ErrStateBeyondLog):
		advice = "To replace this node, " + w.replace() + ". To recover a cluster, " + w.recover()
	case errors.As(err, new(*logstore.WrongNodeError)):
		advice = correct
	case errors.As(err, new(*RemovedError)):
		advice = "For that, start it with " + w.NewDirectory()
	case errors.Is(err, ErrIDInUse):
		advice = correct + ", or " + w.remove()
	default:
		return err
	}
	return fmt.Errorf("%w. %s", err, advice)
}

// ExplainUnusableLog is for errors during a recovery from the log in dir. It replaces the remedy of an error that
// the log has caused, because that remedy is to recover.
func (w Wording) ExplainUnusableLog(dir string, err error) error {
	if e, ok := errors.AsType[*logstore.MarkerError](err); ok {
		return damagedError(fmt.Sprintf("the tail marker %q %s. To continue without it, %s",
			e.File, e.Problem, w.setAside(e.File)))
	}
	if e, ok := errors.AsType[*logstore.CorruptError](err); ok {
		err = e.Err
	} else if !errors.Is(err, raft.ErrStateBeyondLog) {
		return err
	}
	cause, _, _ := strings.Cut(err.Error(), "\n")
	files := []string{dir}
	if _, err := os.Stat(dir + ".marker"); err == nil {
		files = append(files, dir+".marker")
	}
	return damagedError(fmt.Sprintf("the log in %q cannot be used: %s. Recover from another node, if there is one. "+
		"To continue from the state of this node, which may lack the latest writes, %s", dir, cause,
		w.setAside(files...)))
}
