package server

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"balsa/api/wire"
	"balsa/cmd/balsa/internal/overview"
	"balsa/kv"
	"balsa/linearizability_test/level"
)

func TestTTLWarningsAreLoggedOncePerChange(t *testing.T) {
	var w ttlWarner
	now := time.Now()
	for i, step := range []struct {
		after time.Duration
		count int // -1 means unknown
		want  string
	}{
		{0, -1, ""},
		{0, 0, ""},
		{2 * ttlReminder, 143_999, ""},
		{0, 144_000, "will fail"},
		{0, 143_000, ""}, // the count hovers around the threshold
		{0, 145_000, ""},
		{0, -1, ""}, // a snapshot was installed
		{0, 180_000, "new keys with a ttl fail"},
		{0, 179_990, ""},
		{0, 180_000, ""},
		{ttlReminder, 180_000, "new keys with a ttl fail"},
		{0, 125_999, "below their limit again"},
		{0, 125_000, ""},
		{0, 144_000, "will fail"},
	} {
		var usage overview.TTLUsage
		if step.count >= 0 {
			usage.Count = step.count
			usage.Limit = 180_000
		}
		var log bytes.Buffer
		now = now.Add(step.after)
		w.observe(slog.New(slog.NewTextHandler(&log, nil)), now, usage)
		if got := log.String(); !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("step %d, with %d keys: the log has %q, want %q", i, step.count, got, step.want)
		}
	}
}

func TestNodeReportsTTLLimit(t *testing.T) {
	level.CI(t)
	logFile, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer logFile.Close()
	cfg := singleNodeConfig(t)
	cfg.StateVersion = kv.NewestVersion
	cfg.Logger = slog.New(slog.NewTextHandler(logFile, nil))
	s := newServer(t.Context(), cfg)
	defer s.stop()
	if err := s.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	api := "http://" + s.ports.apiAddr
	waitReady(t, api)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	keys := 0
	fillTo := func(total int) {
		for keys < total {
			writes := make([]kv.Write, min(kv.MaxBatch, total-keys))
			for i := range writes {
				writes[i].Key = fmt.Appendf(nil, "cache/%d", keys+i)
				writes[i].Lifetime = time.Hour
			}
			for _, o := range s.member.Load().store.WriteAll(ctx, writes) {
				if o.Err != nil {
					t.Fatal(o.Err)
				}
			}
			keys += len(writes)
		}
		if n := value(t, get(t, api+"/metrics", http.StatusOK), "balsa_kv_expiring_sessions"); n != total {
			t.Errorf("the metric is %d, want %d", n, total)
		}
	}
	status := func() string { return string(get(t, api+"/api/view", http.StatusOK)) }
	logged := func(text string) bool {
		log, err := os.ReadFile(logFile.Name())
		return err == nil && bytes.Contains(log, []byte(text))
	}
	wantWarning := func(text string) {
		if got := status(); !strings.Contains(got, text) {
			t.Fatalf("the status lacks %q: %s", text, got)
		}
		for !logged(text) {
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
				t.Fatalf("the log lacks %q", text)
			}
		}
	}

	fillTo(143_999)
	if got := status(); strings.Contains(got, "have a ttl") || logged("have a ttl") {
		t.Errorf("the log or the status warns too early: %s", got)
	}
	fillTo(144_000)
	wantWarning("144,000 keys and sessions have a ttl")
	fillTo(180_000)
	wantWarning("180,000 keys and sessions have a ttl")

	for _, c := range []struct {
		method, path, body string
		status             int
	}{
		{"PUT", "/api/kv/new?ttl=1h", "v", http.StatusTooManyRequests},
		{"POST", "/api/write", `{"key":"new","value":"v","ttl":"1h"}`, http.StatusTooManyRequests},
		{"PUT", "/api/kv/cache/1?ttl=1h", "v", http.StatusOK},
		{"PUT", "/api/kv/permanent", "v", http.StatusOK},
		{"POST", "/api/sessions", `{"ttl":"1h"}`, http.StatusOK},
	} {
		request, err := http.NewRequestWithContext(ctx, c.method, api+c.path, strings.NewReader(c.body))
		if err != nil {
			t.Fatal(err)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		text := string(body)
		explained := strings.Contains(text, wire.Busy) && strings.Contains(text, "180,000")
		if response.StatusCode != c.status || explained != (c.status != http.StatusOK) {
			t.Errorf("%s %s: status %d, %s; want %d", c.method, c.path, response.StatusCode, text, c.status)
		}
	}
}
