package torture

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// dialers returns a function that finds the node that has dialed a connection, or 0. groups
// contains the process groups of each node, from node 1 on.
func dialers(groups [][]int) (func(*link) int, error) {
	if !hasSocketInodes() {
		if _, err := exec.LookPath("lsof"); err != nil {
			return nil, fmt.Errorf("on this system, a partition needs lsof: %w", err)
		}
		return func(l *link) int { return lsofOwners(groups)[socket{l.dialer.Port, l.proxy.Port}] }, nil
	}
	known := familiesOf(groups)
	return func(l *link) int {
		inode, _ := socketInode(l)
		if inode == 0 { // the socket is closed
			return 0
		}
		owns := func(f family) bool { return f.hasSocket(inode) }
		if i := slices.IndexFunc(known, owns); i >= 0 {
			return i + 1
		}
		return slices.IndexFunc(familiesOf(groups), owns) + 1 // the process may be new
	}, nil
}

func familiesOf(groups [][]int) (families []family) {
	processes := readProcesses()
	for _, g := range groups {
		families = append(families, processes.familyOf(g))
	}
	return families
}

// hasSocketInodes tries socketInode with a connection of this process.
var hasSocketInodes = sync.OnceValue(func() bool {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return false
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return false
	}
	defer conn.Close()
	inode, _ := socketInode(&link{dialer: conn.LocalAddr().(*net.TCPAddr), proxy: l.Addr().(*net.TCPAddr)})
	return family{pids: []int{os.Getpid()}}.hasSocket(inode)
})

func (f family) hasSocket(inode uint32) bool {
	for own := range f.sockets {
		if own == inode {
			return true
		}
	}
	return false
}

// sockets yields the inodes of the open sockets.
func (f family) sockets(yield func(inode uint32) bool) {
	for _, pid := range f.pids {
		dir := fmt.Sprintf("/proc/%d/fd/", pid)
		files, _ := os.ReadDir(dir) // the process may have ended
		for _, file := range files {
			target, _ := os.Readlink(dir + file.Name())
			digits, isSocket := strings.CutPrefix(strings.TrimSuffix(target, "]"), "socket:[")
			if inode, err := strconv.ParseUint(digits, 10, 32); isSocket && err == nil && !yield(uint32(inode)) {
				return
			}
		}
	}
}

// socket is one end of a TCP connection, by its ports.
type socket struct{ local, remote int }

// socketOwners returns the node that has each socket. It takes too long to call it for each connection.
func socketOwners(groups [][]int) map[socket]int {
	if !hasSocketInodes() {
		return lsofOwners(groups)
	}
	byInode := map[string]int{}
	for i, f := range familiesOf(groups) {
		for inode := range f.sockets {
			byInode[fmt.Sprint(inode)] = i + 1
		}
	}
	port := func(address string) int {
		_, digits, _ := strings.Cut(address, ":")
		n, _ := strconv.ParseUint(digits, 16, 16)
		return int(n)
	}
	owners := map[socket]int{}
	for _, file := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := os.ReadFile(file) // IPv6 may be switched off
		for line := range strings.Lines(string(table)) {
			const local, remote, inode = 1, 2, 9 // columns
			if f := strings.Fields(line); len(f) > inode && byInode[f[inode]] != 0 {
				owners[socket{port(f[local]), port(f[remote])}] = byInode[f[inode]]
			}
		}
	}
	return owners
}

// lsofLine matches the process group or a connection in the output of lsof.
var lsofLine = regexp.MustCompile(`(?m)^(?:g(\d+)|n.*:(\d+)->.*:(\d+))$`)

// lsofOwners is socketOwners for systems without socketInode, such as macOS.
func lsofOwners(groups [][]int) map[socket]int {
	var ids []string
	nodeOf := map[string]int{}
	for i := range groups {
		for _, group := range groups[i] {
			id := strconv.Itoa(group)
			ids, nodeOf[id] = append(ids, id), i+1
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second) // lsof hangs if a mount does
	defer cancel()
	lsof := exec.CommandContext(ctx, "lsof", "-nP", "-Fgn", "-a", "-iTCP", "-g", strings.Join(ids, ","))
	lsof.WaitDelay = time.Second
	out, _ := lsof.Output() // fails if a group has no connection
	owners, node := map[socket]int{}, 0
	for _, match := range lsofLine.FindAllStringSubmatch(string(out), -1) {
		if match[1] != "" {
			node = nodeOf[match[1]]
			continue
		}
		local, _ := strconv.Atoi(match[2])
		remote, _ := strconv.Atoi(match[3])
		owners[socket{local, remote}] = node
	}
	return owners
}
