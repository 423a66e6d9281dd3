package api

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unsafe"

	"balsa/api/access"
	"balsa/api/wire"
	"balsa/kv"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humachi"
)

type listInput struct {
	Prefix   string `query:"prefix" doc:"List only the keys that begin with this; any bytes, percent-encoded." example:"app/"`
	After    string `query:"after" doc:"List only the keys after this one, in the order of their bytes. It need not exist."`
	Limit    int    `query:"limit" minimum:"1" maximum:"10000" default:"1000" doc:"The maximum number of keys."`
	Values   bool   `query:"values" default:"true" doc:"false: omit the values."`
	Sessions bool   `query:"sessions" doc:"true: add session and ttl to the keys that expire."`
	Recency
}

type listOutput struct {
	ContentType  string `header:"Content-Type" hidden:"true"`
	AppliedIndex uint64 `header:"Balsa-Applied-Index" doc:"The same as revision."`
	Leader       string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body         func(huma.Context)
}

// registerList adds the endpoint that lists keys.
func (h *handler) registerList(api huma.API) {
	list := huma.Operation{
		OperationID: "list",
		Metadata:    needs(access.Read),
		Method:      http.MethodGet,
		Path:        "/api/kv",
		Tags:        []string{tagBytes},
		Summary:     "List keys",
		Description: "Lists keys and their values, in the order of the keys' bytes. The response is one page: it ends after `limit` keys or 4 MiB. " +
			"If there are more keys, `next` is the path of the next page, which any node can serve. " +
			"Each page is exact at its revision; later pages are newer.",
		Responses: problemResponses(api, wire.TooLarge, wire.InvalidRequest, wire.Busy, wire.NoQuorum, wire.NotAMember, wire.NotReady, wire.RevisionNotReached, wire.Stopping),
	}
	example := wire.Page{Revision: 75, Items: []wire.Item{
		{KeyValue: wire.NewKeyValue([]byte("app/a"), []byte("text")), Revision: 60},
		{KeyValue: wire.NewKeyValue([]byte("app/b"), []byte("\xff")), Revision: 61},
	}, Next: "/api/kv?after=app%2Fb&limit=2&prefix=app%2F"}
	list.Responses["200"] = &huma.Response{Description: "A page of keys.", Content: map[string]*huma.MediaType{
		"application/json": {Schema: schemaOf[wire.Page](api), Example: example},
	}}
	huma.Register(api, list, withStore(h, h.list))
}

func (h *handler) list(ctx context.Context, store Store, in *listInput) (*listOutput, error) {
	if err := in.check(); err != nil {
		return nil, err
	}
	page, err := store.List(ctx, kv.Query{
		Prefix: []byte(in.Prefix), After: []byte(in.After), Limit: in.Limit, KeysOnly: !in.Values,
		Linearizable: in.Consistency != stale, MinRevision: in.MinRevision, TTLs: in.Sessions,
	})
	if err != nil {
		return nil, h.readFailed(err)
	}
	if !in.Sessions {
		for i := range page.Items {
			page.Items[i].Session = 0
		}
	}
	var reserve *memory
	if !in.Values && strings.HasPrefix(in.Prefix, wire.WaitersPrefix("")) {
		reserve = &h.waiterMemory
	}
	return &listOutput{
		ContentType:  "application/json",
		AppliedIndex: page.Revision,
		Leader:       h.otherLeader(),
		Body: func(ctx huma.Context) {
			_, w := humachi.Unwrap(ctx)
			h.respondWithReserve(w, sizeOf(page), reserve, func(w io.Writer) { writePage(w, page, in.next(page)) })
		},
	}, nil
}

// sizeOf returns the memory that a page needs. With short keys, most of it is for the items themselves.
func sizeOf(page *kv.Page) int {
	size := cap(page.Items) * int(unsafe.Sizeof(kv.KeyValue{}))
	for _, item := range page.Items {
		size += cap(item.Key) + cap(item.Value)
	}
	return size
}

// next returns the path of the page after this one, or "" if there is none.
func (in *listInput) next(page *kv.Page) string {
	if !page.More {
		return ""
	}
	query := url.Values{"after": {string(page.Items[len(page.Items)-1].Key)}, "limit": {strconv.Itoa(in.Limit)}}
	if in.Prefix != "" {
		query.Set("prefix", in.Prefix)
	}
	if !in.Values {
		query.Set("values", "false")
	}
	if in.Sessions {
		query.Set("sessions", "true")
	}
	if in.Consistency == stale {
		// The node that serves the next page may be behind this one.
		query.Set("consistency", stale)
		query.Set("min_revision", strconv.FormatUint(page.Revision, 10))
	}
	return "/api/kv?" + query.Encode()
}

// writePage writes a [wire.Page], one key per line.
func writePage(w io.Writer, page *kv.Page, next string) {
	out := newJSONStream(w)
	defer out.end()
	out.number(`{"revision":`, page.Revision)
	out.WriteString(`,"items":[`)
	for i, item := range page.Items {
		if i > 0 {
			out.WriteByte(',')
		}
		out.WriteString("\n{")
		out.keyValue(item.Key, item.Value)
		out.number(`,"revision":`, item.Revision)
		out.optional(`,"session":`, item.Session)
		out.ttl(item.TTL)
		out.WriteByte('}')
	}
	out.WriteByte(']')
	if next != "" {
		fmt.Fprintf(out, ",\n\"next\":%q", next) // it is percent-encoded, so JSON needs no escapes
	}
	out.WriteString("}\n")
}
