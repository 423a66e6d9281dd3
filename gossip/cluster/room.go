package cluster

import (
	"context"
	"fmt"
	"time"

	"balsa/gossip/cluster/internal/disk"
	"balsa/raft"
	"balsa/raft/node"
)

const (
	// roomInterval is short, because another program can fill a disk quickly. If a disk has
	// plentyOfSpace, it cannot do so within plentyInterval.
	roomInterval   = 200 * time.Millisecond
	plentyInterval = time.Second
	plentyOfSpace  = 20 << 30
)

// watchRoom measures how much more this node can store, and tells the Raft node, whose leader
// decides what follows from it: see raft/room.go.
func (s *Server) watchRoom(ctx context.Context, n *node.Node) {
	for before := raft.RoomForAll; ; {
		space, _ := s.disk.Check() // after an error, as if there was room
		size, quota := (*s.service.Load()).Quota()
		room, reason := roomFor(space, before, size, quota)
		if room != before {
			s.logRoom(room, reason)
			n.SetRoom(room)
			before = room
		}
		(*s.service.Load()).SetRoom(room, reason)
		pause := roomInterval
		if space.Free >= plentyOfSpace && quota == 0 {
			pause = plentyInterval
		}
		select {
		case <-afterAbout(pause):
		case <-s.disk.CheckDue():
		case <-ctx.Done():
			return
		}
	}
}

// sizeOfDisk returns the size of the disk with the data directory in bytes, or 0 if it is unknown.
func (f *guardedFS) sizeOfDisk(dataDir string) uint64 {
	if f == nil {
		return 0
	}
	usage, _ := f.GetDiskUsage(dataDir)
	return usage.TotalBytes
}

// fitted returns a setting for the size of the log. If it is zero, the default is lowered to a share of
// the disk. Otherwise a log could fill a small disk by itself.
func fitted(setting, usual int, share uint64) int {
	if setting == 0 && share > 0 && share < uint64(usual) {
		return int(share)
	}
	return setting
}

// roomFor returns how much more a node can store and, if that is limited, why.
func roomFor(space disk.Space, before raft.Room, size, quota uint64) (room raft.Room, reason string) {
	if space.Room != raft.RoomForAll {
		reason = fmt.Sprintf("only %d MiB are free on its disk", space.Free>>20)
		if space.Claimed >= 1<<20 {
			reason += fmt.Sprintf(", and a snapshot needs %d MiB", space.Claimed>>20)
		}
		return space.Room, reason
	}
	limit := quota
	if before != raft.RoomForAll {
		limit -= quota / 20 // so that it does not alternate
	}
	if quota != 0 && size > limit {
		return raft.OverQuota, fmt.Sprintf("its store has %d MiB, and its storage quota is %d MiB", size>>20, quota>>20)
	}
	return raft.RoomForAll, ""
}

func (s *Server) logRoom(room raft.Room, reason string) {
	if room == raft.RoomForAll {
		s.log.Info("this node has room for more data again")
		return
	}
	s.log.Warn("this node has no room for more data: "+reason+". Give it more space. "+
		"If most voters have no room, the cluster accepts nothing that may add data", "room", room)
}
