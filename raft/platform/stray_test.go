package platform

import "testing"

func TestStrayFiles(t *testing.T) {
	for _, name := range []string{".DS_Store", "a/._b.go", ".#b.go", ".b.go.swp", "#b#", "b~", "vote.once.orig", "b.bak", "Thumbs.db", "Desktop.ini", "b:Zone.Identifier"} {
		if !IsStray(name) {
			t.Errorf("%s is not ignored", name)
		}
	}
	for _, name := range []string{"../b.go", "append.backup", "figure-8", "000004.log", "_balsa"} {
		if IsStray(name) {
			t.Errorf("%s is ignored", name)
		}
	}
}
