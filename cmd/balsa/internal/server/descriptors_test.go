package server

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"os"
	"strings"
	"testing"

	"balsa/api"
)

func TestConnectionsLeaveDescriptorsForFiles(t *testing.T) {
	for _, available := range []int{1024, 2048, 4096, 8192, 16384, 1 << 20, math.MaxInt} {
		var log bytes.Buffer
		d, err := divideDescriptors(available, 4096, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatalf("%d descriptors: %v", available, err)
		}
		if d.stateFiles+d.maxConnections+d.peerConnections*3/2+d.keptTables > available || d.stateFiles < minStateFiles || d.maxConnections < minConnections {
			t.Errorf("%d descriptors are divided into %+v", available, d)
		}
		if d.peerConnections < minPeerConnections || (d.peerConnections == maxPeerConnections) != (available >= 16384) {
			t.Errorf("%d descriptors allow %d connections from other nodes", available, d.peerConnections)
		}
		if warned := strings.Contains(log.String(), "--max-connections"); warned != (d.maxConnections < 4096) {
			t.Errorf("%d descriptors, %d connections, log %q", available, d.maxConnections, log.String())
		}
	}
	if _, err := divideDescriptors(256, 4096, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "ulimit -n") {
		t.Errorf("with 256 descriptors: %v", err)
	}
}

func TestManualListsWhatOpenFilesAllow(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/run/operations.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, available := range []int{1024, 5656, 8192, 16384, 32768} {
		d, err := divideDescriptors(available, api.DefaultMaxConnections, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		row := fmt.Sprintf("| %d | %d | %d | %d | %d |",
			available, d.maxConnections, d.peerConnections, d.peerConnections/3, d.keptTables)
		if !strings.Contains(strings.ReplaceAll(string(page), ",", ""), row) {
			t.Errorf("docs/run/operations.md lacks the row %s", row)
		}
	}
}
