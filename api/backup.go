package api

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"balsa/api/access"
	"balsa/api/wire"
	"balsa/kv"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humachi"
)

type backupInput struct {
	Consistency string `query:"consistency" enum:"linearizable,stale" default:"linearizable" doc:"linearizable: contains every acknowledged write. stale: the local state, which needs no leader and may lack the latest writes."`
}

type backupOutput struct {
	ContentType        string `header:"Content-Type" hidden:"true"`
	ContentDisposition string `header:"Content-Disposition" doc:"A name for the file, with the revision."`
	Leader             string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body               func(huma.Context)
}

// registerBackup adds the endpoint for backups.
func (h *handler) registerBackup(api huma.API) {
	backup := huma.Operation{
		OperationID: "backup",
		Metadata:    needs(access.Read),
		Method:      http.MethodGet,
		Path:        "/api/backup",
		Tags:        []string{tagCluster},
		Summary:     "Download a backup",
		Description: "The whole state at one revision, as a file for `balsa inspect` and `balsa restore`. Unless it is stale, it contains every acknowledged write. " +
			"Any node can send it, and one that does not lead is best. If the connection breaks, the file is incomplete: `balsa backup` checks that.",
		Responses: problemResponses(api, wire.InvalidRequest, wire.Busy, wire.NoQuorum, wire.NotAMember, wire.NotReady, wire.Stopping),
	}
	backup.Responses["200"] = &huma.Response{Description: "The backup.", Content: map[string]*huma.MediaType{
		octetStream: {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}},
	}}
	huma.Register(api, backup, withStore(h, h.backup))
}

func (h *handler) backup(ctx context.Context, store Store, in *backupInput) (*backupOutput, error) {
	var b *kv.Backup
	var err error
	if in.Consistency == stale {
		b, err = store.StaleBackup(h.config.Version)
	} else {
		b, err = store.Backup(ctx, h.config.Version)
	}
	if err != nil {
		return nil, h.readFailed(err)
	}
	return &backupOutput{
		ContentType:        octetStream,
		ContentDisposition: fmt.Sprintf("attachment; filename=balsa-%d.backup", b.Header().Revision),
		Leader:             h.otherLeader(),
		Body:               func(ctx huma.Context) { h.sendBackup(ctx, b) },
	}, nil
}

func (h *handler) sendBackup(ctx huma.Context, b *kv.Backup) {
	defer b.Close() // its error does not concern the client
	r, w := humachi.Unwrap(ctx)
	if r.Method == http.MethodHead {
		return
	}
	w.(*recorder).perPart.Write = false // only the average rate counts
	paced := &pacedWriter{ResponseController: http.NewResponseController(w), w: w, started: time.Now()}
	if err := b.Write(paced); err != nil {
		h.log.Warn("sending a backup failed", "to", r.RemoteAddr, "bytes", paced.sent, "took", time.Since(paced.started), "error", err)
		// Only a broken connection can tell the client that the file is incomplete.
		panic(http.ErrAbortHandler)
	}
	h.log.Info("sent a backup", "to", r.RemoteAddr, "revision", b.Header().Revision, "bytes", paced.sent, "took", time.Since(paced.started))
}

// While a backup is being sent, its files stay on the disk of the node, even if newer
// ones have replaced them. So a client must receive it at minBackupRate on average, in
// bytes per second, apart from the first backupGrace.
const (
	minBackupRate = 64 << 10
	backupGrace   = 30 * time.Second
)

// pacedWriter writes a response that may take longer than Limits.WriteTimeout. It fails
// if the client is slower than minBackupRate.
type pacedWriter struct {
	*http.ResponseController
	w       http.ResponseWriter
	started time.Time
	sent    int64
}

func (p *pacedWriter) Write(data []byte) (int, error) {
	seconds := (p.sent + int64(len(data))) / minBackupRate
	if err := p.SetWriteDeadline(p.started.Add(backupGrace + time.Duration(seconds)*time.Second)); err != nil {
		return 0, err
	}
	n, err := p.w.Write(data)
	p.sent += int64(n)
	return n, err
}
