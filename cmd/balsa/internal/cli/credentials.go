package cli

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"balsa/cmd/balsa/internal/overview/expiry"
	"balsa/cmd/balsa/internal/server"
	"balsa/raft/platform"
	"balsa/rpc/certs"
)

// clientTokenFileFlag is not called token-file: that file of a node lists all clients, and its variable may
// be set on the same machine.
const clientTokenFileFlag = "client-token-file"

// tls reads the credentials of the client. It returns the TLS configuration, or nil without
// certificates, and sets c.token.
func (c *connection) tls(cmd *cobra.Command) (*tls.Config, error) {
	if err := c.readToken(cmd); err != nil {
		return nil, err
	}
	if !c.usesTLS() {
		return nil, nil
	}
	directory, err := c.certificates.OpenClient()
	err = server.ExplainCertificates(c.certificates, err)
	if err != nil && c.certificates.Dir != "" {
		err = fmt.Errorf("--%s: %w", certsDirFlag, err)
	}
	if err != nil {
		return nil, usageErrorf(cmd, "%w", err)
	}
	return directory.Client(), nil
}

func (c *connection) usesTLS() bool { return c.certificates != certs.Files{} }

// readToken sets c.token. Afterwards, c.tokenFile is empty unless that file can be read again.
func (c *connection) readToken(cmd *cobra.Command) (err error) {
	if c.tokenRead {
		return nil
	}
	c.tokenRead = true
	if c.tokenFile != "" && c.token != "" {
		// A flag takes precedence over a variable.
		if c.flags.Changed(tokenFlag) == c.flags.Changed(clientTokenFileFlag) {
			return usageErrorf(cmd, "--%s and --%s cannot be used together", tokenFlag, clientTokenFileFlag)
		}
		if c.flags.Changed(tokenFlag) {
			c.tokenFile = ""
		}
	}
	source := tokenFlag
	switch c.tokenFile {
	case "":
		c.token, err = parseToken(c.token)
	case "-":
		c.token, err = tokenFrom(cmd.InOrStdin())
		source, c.tokenFile = clientTokenFileFlag, ""
	default:
		c.token, err = tokenFromFile(c.tokenFile)
		source = clientTokenFileFlag
		if info, err := os.Stat(c.tokenFile); err == nil && !info.Mode().IsRegular() {
			c.tokenFile = "" // a pipe
		}
	}
	if err != nil {
		return usageErrorf(cmd, "--%s: %w", source, err)
	}
	return nil
}

// parseToken removes what editors and shells put around a token. Its error does not contain the secret.
func parseToken(text string) (string, error) {
	token := strings.TrimSpace(string(platform.PlainText([]byte(text))))
	if strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return "", errors.New("the token contains a line break or a control character; want only the line that balsa token has printed")
	}
	return token, nil
}

func tokenFromFile(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		if err := certs.CheckPrivate(path); err != nil {
			return "", err
		}
	}
	return tokenFrom(file)
}

func tokenFrom(in io.Reader) (string, error) {
	const most = 4096
	text, err := io.ReadAll(io.LimitReader(in, most+1))
	if err != nil {
		return "", err
	}
	token, err := parseToken(string(text))
	if err == nil && (token == "" || len(text) > most || strings.Contains(token, " ")) {
		err = errors.New("want a file with only the line that balsa token has printed")
	}
	return token, err
}

// copyTime is how long files may be incomplete without a warning: they are replaced one by one.
const copyTime = 5 * time.Second

// credentials are those of a command that runs for long. They follow the changes of their files.
type credentials struct {
	certificates certs.Files
	tokenFile    string
	notices      io.Writer

	mu         sync.Mutex
	directory  *certs.Directory // nil until it was read
	reloader   *certs.Reloader  // of directory
	token      string
	unreadable outage
	expiry     expiry.Reminder
}

// current returns the last valid credentials.
func (c *credentials) current() (*tls.Config, string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := errors.Join(c.readCertificates(), c.readToken()); err == nil {
		c.unreadable.end(c.notices, "the credentials can be read again")
	} else if c.unreadable.length() > copyTime {
		c.unreadable.report(c.notices, "cannot read the new credentials, and keeps the old ones: %v", err)
	}
	if c.directory == nil {
		return nil, c.token
	}
	owner, now := expiry.Owner{Name: "this client", Files: c.certificates, Chain: c.directory.Chain()}, time.Now()
	for _, warning := range c.expiry.Due(owner.Warnings(now), now) {
		notice(c.notices, "%s; this command reads the new file without a restart", warning)
	}
	return c.directory.Client(), c.token
}

func (c *credentials) readCertificates() error {
	if c.certificates == (certs.Files{}) {
		return nil
	}
	if c.reloader == nil {
		c.reloader = &certs.Reloader{Paths: c.certificates.ClientPaths(), Load: c.loadCertificates}
	}
	_, err := c.reloader.Poll()
	return err
}

func (c *credentials) loadCertificates() (err error) {
	if c.directory != nil {
		return c.directory.Reload()
	}
	c.directory, err = c.certificates.OpenClient()
	return err
}

func (c *credentials) readToken() error {
	if c.tokenFile == "" {
		return nil
	}
	token, err := tokenFromFile(c.tokenFile)
	if err != nil {
		return fmt.Errorf("--%s: %w", clientTokenFileFlag, err)
	}
	c.token = token
	return nil
}
