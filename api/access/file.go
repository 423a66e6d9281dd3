package access

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
	"unicode"

	"balsa/raft/platform"
	"balsa/rpc/certs"
)

const (
	// maxFile limits the length of a token file. It is enough for 10,000 clients.
	maxFile = 1 << 20
	// maxName limits the length of a name.
	maxName = 64
)

// content is what a token file contained when it was read.
type content struct {
	clients clients
	// lines are those of the clients, in order, and size is the length of the whole file.
	lines []string
	size  int
	// invalid describes the other lines, apart from comments. writable is set if other users can write the file.
	invalid, writable error
}

func readFile(path string) (content, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w; create the file with balsa token", err)
	}
	if err != nil {
		return content{}, err
	}
	defer file.Close()
	text, err := read(file)
	if err != nil {
		return content{}, err
	}
	parsed := parse(path, text)
	parsed.writable = certs.CheckProtected(file) // others may read it: it has only hashes
	return parsed, nil
}

func read(file *os.File) (string, error) {
	text, err := platform.ReadAtMost(file, maxFile, file.Name())
	return string(text), err
}

// fromEditors removes the byte order marks inside joined files, and converts the ends of lines. A comment must not
// hide the next line.
var fromEditors = strings.NewReplacer("\ufeff", "", "\r", "\n")

// maxDescribed is how many invalid lines an error describes. A file in the wrong encoding can have thousands.
const maxDescribed = 3

// parse skips invalid lines, so that a typo in one does not hold up the revocation of another. Its errors name the
// line, and never quote the proof: it may be a token that was pasted by mistake, and errors are logged.
func parse(path, text string) content {
	parsed := content{clients: clients{}, size: len(text)}
	var invalid []string
	for i, line := range strings.Split(fromEditors.Replace(string(platform.PlainText([]byte(text)))), "\n") {
		before := len(parsed.clients)
		if err := parsed.clients.add(line); err != nil {
			invalid = append(invalid, fmt.Sprintf("line %d: %v", i+1, err))
		} else if len(parsed.clients) > before {
			parsed.lines = append(parsed.lines, line)
		}
	}
	if more := len(invalid) - maxDescribed; more > 0 {
		invalid = append(invalid[:maxDescribed], fmt.Sprintf("and %d more", more))
	}
	if len(invalid) > 0 {
		parsed.invalid = fmt.Errorf("%s, %s", path, strings.Join(invalid, "; "))
	}
	return parsed
}

// add adds the client in a line, if there is one.
func (c clients) add(line string) error {
	words, _, _ := strings.Cut(line, "#")
	fields := strings.Fields(words)
	if len(fields) == 0 || strings.HasPrefix(fields[0], ";") || strings.HasPrefix(fields[0], "//") {
		return nil
	}
	client := Client{Name: fields[0]}
	if err := checkName(client.Name); err != nil {
		return err
	}
	if len(fields) < 3 {
		return fmt.Errorf("%d words; want NAME RIGHT PROOF", len(fields))
	}
	var ok bool
	if client.Right, ok = ParseRight(strings.ToLower(fields[1])); !ok {
		return errors.New("the second word must be read, write or admin")
	}
	p, err := parseProof(client.Name, strings.ToLower(fields[2]))
	switch {
	case p.kind == kindLimitedToken || p.kind == kindLimitedCertificate:
		for _, field := range fields[:3] { // the others are of no use: a prefix may contain spaces and #
			_, line, _ = strings.Cut(line, field)
		}
		var prefixes []Prefix
		if prefixes, err = parsePrefixes(line); err == nil {
			client.limits, err = newLimits(client.Right, prefixes)
		}
	case len(fields) > 3:
		err = fmt.Errorf("%d words; want NAME RIGHT PROOF. A client with prefixes needs a new token or certificate: see balsa token --help", len(fields))
	}
	if err != nil {
		return err
	}
	switch other, exists := c[p]; {
	case exists && (p.kind == kindCertificate || p.kind == kindLimitedCertificate):
		return fmt.Errorf("%s already has a line with %q", client.Name, p.kind)
	case exists:
		return fmt.Errorf("%s already has this token: create one for each client with balsa token", other.Name)
	}
	c[p] = client
	return nil
}

// parseProof parses the third word in the line of a client.
func parseProof(name, word string) (proof, error) {
	if word == kindCertificate || word == kindLimitedCertificate {
		return proof{word, name}, nil
	}
	for _, kind := range []string{kindToken, kindLimitedToken} {
		text, isHash := strings.CutPrefix(word, kind)
		if hash, err := hex.DecodeString(text); isHash && err == nil && len(hash) == sha256.Size {
			return proof{kind, string(hash)}, nil
		}
	}
	return proof{}, fmt.Errorf("the third word must be %q or %s and the hash of a token in 64 hexadecimal digits, or %q or %s and a hash; "+
		"balsa token adds such a line", kindCertificate, kindToken, kindLimitedCertificate, kindLimitedToken)
}

// checkName rejects names that could not stand in the file, or be confused in a log.
func checkName(name string) error {
	isOther := func(r rune) bool { return r <= ' ' || r > '~' || r == '#' || r == '"' }
	if name == "" || len(name) > maxName || strings.ContainsFunc(name, isOther) {
		return fmt.Errorf("the name of a client must have 1 to %d ASCII characters, without spaces, quotes and #", maxName)
	}
	// If the mark of a comment became a part of the name, a token that was commented out would keep working.
	first := rune(name[0])
	if !unicode.In(first, unicode.Letter, unicode.Digit) && !strings.ContainsRune("_.@$", first) {
		return errors.New("the name of a client must begin with a letter, a digit or one of _ . @ $; " +
			"begin each line of a comment with #")
	}
	return nil
}

// AddToken adds a line with a new token for a client to a file, and creates the file if
// necessary. It returns the token, which is not stored anywhere.
func AddToken(path, name string, right Right) (token string, err error) {
	return addToken(path, name, right, kindToken, nil)
}

// AddLimitedToken is like [AddToken], for a client that may use only the given prefixes. Without any,
// it may read only the metrics.
func AddLimitedToken(path, name string, right Right, prefixes ...Prefix) (token string, err error) {
	return addToken(path, name, right, kindLimitedToken, prefixes)
}

func addToken(path, name string, right Right, kind string, prefixes []Prefix) (token string, err error) {
	token = rand.Text() + rand.Text() // 260 random bits
	if err := addLine(path, name, right, fmt.Sprintf("%s%x", kind, tokenProof(kind, token).value), prefixes); err != nil {
		return "", err
	}
	return token, nil
}

// AddCertificate adds the line of a client with a certificate.
func AddCertificate(path, name string, right Right) error {
	return addLine(path, name, right, kindCertificate, nil)
}

// AddLimitedCertificate is like [AddLimitedToken], for the certificate of a limited client.
func AddLimitedCertificate(path, name string, right Right, prefixes ...Prefix) error {
	return addLine(path, name, right, kindLimitedCertificate, prefixes)
}

func addLine(path, name string, right Right, proof string, prefixes []Prefix) error {
	if err := checkName(name); err != nil {
		return err
	}
	line := strings.TrimSpace(fmt.Sprintf("%s %s %s %s", name, right, proof, formatPrefixes(prefixes)))
	if err := (clients{}).add(line); err != nil { // before the file is created
		return err
	}
	// The time tells the tokens of one client apart, so that the old one can be deleted.
	line += " # created " + time.Now().UTC().Format(time.DateTime) + " UTC\n"
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	text, err := read(file)
	if err != nil {
		return err
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		line = "\n" + line
	}
	if len(text+line) > maxFile {
		return fmt.Errorf("%s would be longer than %d bytes: delete lines that are no longer needed", path, maxFile)
	}
	if !bytes.HasSuffix(platform.PlainText([]byte(text+line)), []byte(line)) {
		return fmt.Errorf("cannot add a line to %s, because it is UTF-16: save it as UTF-8", path)
	}
	if err := cmp.Or(certs.CheckProtected(file), parse(path, text+line).invalid); err != nil {
		return err
	}
	_, err = file.WriteString(line)
	return errors.Join(err, file.Sync())
}
