package access_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"balsa/api/access"
	"balsa/api/wire"
)

func openText(t *testing.T, text string) (*access.File, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return access.Open(path)
}

func TestPrefixesLimitRight(t *testing.T) {
	file, err := openText(t, "limited-certificate\twrite  limited-certificate \"shop/\"\t\"a b#c\" \"\\xff\\\"é\" read:\"prices/\"# \"blog/\"\r\n")
	if err != nil {
		t.Fatal(err)
	}
	client, _ := file.ByLimitedCertificate("limited-certificate")
	waiter := func(lock string) string { return wire.WaitersPrefix(lock) + "/hash/random" }
	for key, want := range map[string]access.Right{
		"shop/": access.Write, "shop/a": access.Write, "a b#c": access.Write, "\xff\"é1": access.Write, "prices/a": access.Read,
		"": access.None, "shop": access.None, "Shop/a": access.None, "a": access.None, "a b": access.None, "blog/a": access.None,
		waiter("shop/lock"): access.Write, waiter("shop/" + strings.Repeat("/", 4000)): access.Write, waiter("prices/lock"): access.Read,
		waiter("shop"): access.None, waiter("shop%2F"): access.None, waiter("blog/lock"): access.None, wire.WaitersPrefix(""): access.None,
	} {
		for _, needed := range []access.Right{access.Read, access.Write, access.Admin} {
			if got := client.Allows(needed, key); got != (needed <= want) {
				t.Errorf("%v for %.50q: %v", needed, key, got)
			}
		}
	}
	if _, ok := file.ByCertificate(client.Name); ok {
		t.Error("the line also fits a certificate that is not limited")
	}
}

func TestUnclearPrefixesAreRejected(t *testing.T) {
	const limited = "shop write limited-certificate "
	for line, want := range map[string]string{
		limited: "at least one prefix", limited + `# "shop/"`: "at least one prefix", limited + `""`: "empty",
		limited + `shop/`: "quotes", limited + `"shop/`: "quotes", limited + `'s'`: "quotes", limited + "`shop/`": "quotes",
		limited + `“shop/”`: "quotes", limited + `"a/","b/"`: "quotes", limited + `"a""b"`: "quotes", limited + `"a\b\c"`: "quotes",
		limited + `"a/" read "b/"`: "prefix 2", limited + `read:`: "prefix 1", limited + "\"caf\xe9/\"": "UTF-8",
		limited + `"."`: ".balsa/", limited + `".balsa/waiters/"`: ".balsa/", limited + `"` + strings.Repeat("a", 1025) + `"`: "1024",
		`shop admin limited-certificate "shop/"`:                    "administrator",
		`shop write certificate "shop/"`:                            "new token or certificate",
		`shop write sha256:` + strings.Repeat("0", 64) + ` "shop/"`: "new token or certificate",
		limited + "\"a\"\n" + limited + `"b"`:                       "already has",
	} {
		if _, err := openText(t, line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: %v, want an error with %q", line, err, want)
		}
	}
}

func TestNoEditChangesKindOfToken(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	odd := access.Prefix{Bytes: "\xff \"#\\\n\ufeff"}
	limited, err1 := access.AddLimitedToken(path, "shop", access.Write, odd)
	unlimited, err2 := access.AddToken(path, "blog", access.Write)
	file, err3 := access.Open(path)
	text, err4 := os.ReadFile(path)
	if err1 != nil || err2 != nil || err3 != nil || err4 != nil {
		t.Fatal(err1, err2, err3, err4)
	}
	if c, _ := file.ByToken(limited); !c.Allows(access.Write, odd.Bytes) || c.Allows(access.Read, odd.Bytes[:len(odd.Bytes)-1]) {
		t.Errorf("the prefixes are %s, want %s", c.Prefixes(), odd)
	}
	hash := func(kind string) string {
		_, rest, _ := strings.Cut(string(text), kind)
		return rest[:64]
	}
	file, err := openText(t, "shop write sha256:"+hash("limited-token:")+"\nblog write limited-token:"+hash("sha256:")+` "blog/"`)
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{limited, unlimited} {
		if c, ok := file.ByToken(token); ok {
			t.Errorf("the token of %s is valid in a line of the other kind", c.Name)
		}
	}
}

func TestDigestDependsOnlyOnRights(t *testing.T) {
	digest := func(text string) string {
		file, err := openText(t, text)
		check(t, err)
		return file.Digest()
	}
	const ann, bob = "ann read certificate\n", `bob write limited-certificate "a/" "b/"`
	want := digest(ann + bob)
	if digest("# clients\r\nbob  write limited-certificate \"b/\" \"a/\"\r\n"+ann) != want {
		t.Error("the order or the form of the lines changes the digest")
	}
	for _, text := range []string{
		"", ann, "ann write certificate\n" + bob, "eve read certificate\n" + bob,
		ann + `bob write limited-certificate "a/"`, ann + `bob write limited-certificate "a/" read:"b/"`,
	} {
		if got := digest(text); got == want || got == "" {
			t.Errorf("%q has the digest %q", text, got)
		}
	}
}
