package cli

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestMemoryHighLimitsTheDefault(t *testing.T) {
	const service = "0::/system.slice/balsa.service\n"
	for _, test := range []struct {
		name, groups string
		high         map[string]string
		want         uint64
	}{
		{"unit", service, map[string]string{"system.slice/balsa.service/": "200\n", "system.slice/": "max\n"}, 200},
		{"slice", service, map[string]string{"system.slice/balsa.service/": "200\n", "system.slice/": "100\n"}, 100},
		{"container", "0::/\n", map[string]string{"": "300\n"}, 300},
		{"another unit", service, map[string]string{"system.slice/other.service/": "200\n"}, math.MaxInt},
		{"version 1", "4:memory:/node\n", map[string]string{"node/": "200\n"}, math.MaxInt},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(test.groups)}}
		for group, limit := range test.high {
			root["sys/fs/cgroup/"+group+"memory.high"] = &fstest.MapFile{Data: []byte(limit)}
		}
		if got := throttlingLimit(root); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}
