package torture

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"balsa/rpc/ports"
)

// placeholders replaces {id}, {dir}, {api}, {rpc}, {gossip}, {proxy} and {gossip-proxy} in commands.
// A number selects another node, as in {api2}, and {api.port} is the port without the host.
type placeholders struct {
	nodes  int
	dir    string // contains the directories of the nodes
	ports  ports.Set
	values map[placeholder]string // of those that were used
}

type placeholder struct {
	name string
	node int
}

// placeholderPattern also matches ${name}, which belongs to the shell.
var placeholderPattern = regexp.MustCompile(`(\$?)\{([a-z][a-z_-]*)([0-9]*)(\.[a-z]+)?\}`)

// expand replaces the placeholders in the command of a node. For other commands, node is 0.
func (p *placeholders) expand(command string, node int) (expanded string, err error) {
	expanded = placeholderPattern.ReplaceAllStringFunc(command, func(text string) string {
		parts := placeholderPattern.FindStringSubmatch(text)
		if parts[1] != "" || err != nil {
			return text
		}
		of := placeholder{parts[2], node}
		if parts[3] != "" {
			of.node, _ = strconv.Atoi(parts[3]) // too many digits give a number that is too high
		}
		var value string
		if value, err = p.value(of, parts[4]); err != nil {
			err = fmt.Errorf("torture: invalid placeholder %s: %w", text, err)
		}
		return value
	})
	return expanded, err
}

func (p *placeholders) value(of placeholder, suffix string) (value string, err error) {
	isAddress := of.name == "api" || of.name == "rpc" || of.name == "gossip" || proxyTargets[of.name] != nil
	switch {
	case !isAddress && of.name != "id" && of.name != "dir", suffix != "" && (suffix != ".port" || !isAddress):
		return "", errors.New("want {id}, {dir}, {api}, {rpc}, {gossip}, {proxy} or {gossip-proxy}, or a form like {api2} or {api.port}; to keep braces as they are, put a space inside")
	case of.node < 1 || of.node > p.nodes:
		return "", fmt.Errorf("want the number of a node from 1 to %d, as in {%s1}", p.nodes, of.name)
	}
	if p.values[of] == "" {
		if p.values[of], err = p.create(of); err != nil {
			return "", err
		}
	}
	if suffix != "" {
		_, port, err := net.SplitHostPort(p.values[of])
		return port, err
	}
	return p.values[of], nil
}

// needsQuotes matches a path that a shell would not take as one word.
var needsQuotes = regexp.MustCompile(`[^\pL\pN/._+@%:,=-]`)

func (p *placeholders) create(of placeholder) (string, error) {
	switch of.name {
	case "id":
		return strconv.Itoa(of.node), nil
	case "dir":
		dir := filepath.Join(p.dir, fmt.Sprint("node", of.node))
		if needsQuotes.MatchString(dir) {
			return "", fmt.Errorf("the path %q has special characters: set TMPDIR to another directory", dir)
		}
		return dir, os.Mkdir(dir, 0o700)
	}
	return p.ports.Reserve(ports.Localhost)
}

// proxyTargets contains the placeholders of proxies. Each forwards to the first of its targets
// that the node has.
var proxyTargets = map[string][]string{"proxy": {"rpc", "api"}, "gossip-proxy": {"gossip"}}

// behindProxy returns the address to which a proxy forwards, or "".
func (p *placeholders) behindProxy(proxy placeholder) (address string) {
	for _, name := range proxyTargets[proxy.name] {
		address = cmp.Or(address, p.values[placeholder{name, proxy.node}])
	}
	return address
}

// describePort names the end of a connection that was dialed: by its placeholder, or else by the
// lower port, because the system gives high ones to the dialing end.
func (p *placeholders) describePort(a, b int) string {
	for of, value := range p.values {
		if _, port, err := net.SplitHostPort(value); err == nil && (port == strconv.Itoa(a) || port == strconv.Itoa(b)) {
			return fmt.Sprintf("{%s%d}", of.name, of.node)
		}
	}
	return fmt.Sprint("port ", min(a, b))
}
