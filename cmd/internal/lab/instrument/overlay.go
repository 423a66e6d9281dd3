package instrument

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
)

// overlay collects generated files, which replace those of the module or add to them.
type overlay struct {
	root, dir string
	replace   map[string]string
}

func newOverlay(root, dir string) (*overlay, error) {
	root, err := filepath.Abs(root)
	return &overlay{root, dir, map[string]string{}}, err
}

// original returns the absolute name of a file of the module.
func (o *overlay) original(path string) string {
	return filepath.Join(o.root, filepath.FromSlash(path))
}

func (o *overlay) write(path, text string) error {
	generated := filepath.Join(o.dir, strings.ReplaceAll(path, "/", "-"))
	o.replace[o.original(path)] = generated
	return os.WriteFile(generated, []byte(text), 0o600)
}

// save returns the path of the file for the flag -overlay of the go command.
func (o *overlay) save() (string, error) {
	description, err := json.Marshal(map[string]map[string]string{"Replace": o.replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(o.dir, "overlay.json")
	return file, os.WriteFile(file, description, 0o600)
}
