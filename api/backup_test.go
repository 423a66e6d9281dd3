package api_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/kv/backup"
)

// inVirtualTime starts a server with the default limits and 20 MB of data, and calls test
// with a client.
func inVirtualTime(t *testing.T, onRequest func(string, int, time.Duration), test func(t *testing.T, client *http.Client)) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		for i := range 2000 {
			write := kv.Write{Key: fmt.Appendf(nil, "key%d", i), Value: make([]byte, 10_000)}
			if _, err := store.Write(t.Context(), write); err != nil {
				t.Fatal(err)
			}
		}
		listener, ended := apitest.NewListener(), make(chan error)
		ctx, stop := context.WithCancel(context.Background())
		handler := api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: 7, Version: "v1", OnRequest: onRequest})
		go func() { ended <- api.Serve(ctx, listener, nil, handler, api.Limits{}, discard) }()
		transport := &http.Transport{DialContext: listener.Dial}
		test(t, &http.Client{Transport: transport})
		transport.CloseIdleConnections()
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// slowReader reads at a limited rate.
type slowReader struct {
	io.Reader
	perSecond int
}

func (r slowReader) Read(p []byte) (int, error) {
	time.Sleep(100 * time.Millisecond) // virtual time
	return io.ReadFull(r.Reader, p[:min(len(p), r.perSecond/10)])
}

// A download of 160 seconds, at 1 Mbit/s, exceeds the limits for other requests.
func TestLongBackupIsComplete(t *testing.T) {
	inVirtualTime(t, nil, func(t *testing.T, client *http.Client) {
		response, err := client.Get("http://localhost/api/backup")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		contents, err := kv.VerifyBackup(slowReader{response.Body, 125_000})
		if err != nil || contents.Keys != 2000 || contents.Revision != 2001 || contents.Program != "v1" {
			t.Errorf("%+v, %v", contents, err)
		}
		if name := response.Header.Get("Content-Disposition"); !strings.Contains(name, "balsa-2001.backup") {
			t.Errorf("Content-Disposition: %s", name)
		}
	})
}

// Only the average rate of a backup counts, unlike that of other responses.
func TestFastBackupMayPause(t *testing.T) {
	inVirtualTime(t, nil, func(t *testing.T, client *http.Client) {
		response, err := client.Get("http://localhost/api/backup")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		for err == nil {
			_, err = io.CopyN(io.Discard, response.Body, 3<<20+100<<10) // enough for 49 s at the minimum rate
			time.Sleep(40 * time.Second)
		}
		if response.StatusCode != http.StatusOK || err != io.EOF {
			t.Errorf("%s, and the download ended with %v", response.Status, err)
		}
	})
}

func TestSlowBackupIsCutOff(t *testing.T) {
	for _, perSecond := range []int{0, 50_000} {
		var mu sync.Mutex
		var statuses []int
		onRequest := func(_ string, status int, _ time.Duration) {
			mu.Lock()
			defer mu.Unlock()
			statuses = append(statuses, status)
		}
		inVirtualTime(t, onRequest, func(t *testing.T, client *http.Client) {
			response, err := client.Get("http://localhost/api/backup")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			second, err := client.Get("http://localhost/api/backup")
			if err != nil || second.StatusCode != http.StatusTooManyRequests {
				t.Fatalf("a second backup: %v, %v", second, err)
			}
			second.Body.Close()
			if perSecond == 0 {
				time.Sleep(2 * time.Minute)
			} else if _, err := kv.VerifyBackup(slowReader{response.Body, perSecond}); err == nil || errors.Is(err, backup.ErrDamaged) {
				t.Errorf("the download ended with %v, want a broken connection", err)
			}
			synctest.Wait() // the connection breaks just before the handler ends
			if want := []int{http.StatusTooManyRequests, http.StatusInternalServerError}; !slices.Equal(statuses, want) {
				t.Errorf("the metrics show the statuses %v, want %v", statuses, want) // the alert for missing backups needs this
			}
			// The node has released the snapshot, although the client has not disconnected.
			third, err := client.Get("http://localhost/api/backup")
			if err != nil {
				t.Fatal(err)
			}
			third.Body.Close()
			if third.StatusCode != http.StatusOK {
				t.Errorf("the next backup: %s", third.Status)
			}
		})
	}
}

func TestBackupHeadSendsNothing(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	for range 2 { // the first one is not in progress any more
		if got := send(t, "HEAD", server.URL+"/api/backup", ""); got.status != 200 || got.body != "" {
			t.Errorf("%d, %q", got.status, got.body)
		}
	}
	wantProblem(t, send(t, "POST", server.URL+"/api/backup", ""), wire.MethodNotAllowed)
}
