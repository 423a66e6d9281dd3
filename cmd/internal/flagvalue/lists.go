package flagvalue

import (
	"strings"

	"github.com/spf13/pflag"
)

// TrimLists trims spaces and drops empty items in list flags, as in "a, b,". A list with only empty
// items stays invalid: if the seed list "," became empty, the node would start a new cluster.
func TrimLists(flags []*pflag.Flag) error {
	for _, f := range flags {
		list, ok := f.Value.(pflag.SliceValue)
		if !ok || f.Value.Type() != "stringSlice" {
			continue
		}
		var items []string
		for _, item := range list.GetSlice() {
			if item = strings.TrimSpace(item); item != "" {
				items = append(items, item)
			}
		}
		if len(items) > 0 {
			if err := list.Replace(items); err != nil {
				return err
			}
		}
	}
	return nil
}
