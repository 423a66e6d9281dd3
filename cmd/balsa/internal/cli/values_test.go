package cli

import "testing"

func TestByteSizes(t *testing.T) {
	for text, want := range map[string]int{"0": 0, "17": 17, "17B": 17, "4KiB": 4096, "2 MiB": 2 << 20, "1GiB": 1 << 30,
		"10GB": 10e9, "1kb": 1000, "1.5MiB": 3 << 19, "1.1 kB": 1100, "512Mi": 512 << 20, "1TiB": 1 << 40} {
		var b byteSize
		if err := b.Set(text); err != nil || int(b) != want {
			t.Errorf("%q: %d, %v; want %d", text, int(b), err, want)
		}
		again := byteSize(0)
		if err := again.Set(b.String()); err != nil || again != b {
			t.Errorf("%q is printed as %q, which is %d, %v", text, b.String(), int(again), err)
		}
	}
	for _, text := range []string{"", "KiB", "-1", "1.5", "1.000", "1,5GB", "10G", "0.0001kB", "1bb", "9999999GiB", "99999999999999999999"} {
		if err := new(byteSize).Set(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
