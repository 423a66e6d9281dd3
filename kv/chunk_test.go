package kv

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"balsa/raft/node"
)

// chunkOf returns a chunk with records for these keys.
func chunkOf(offset uint64, keys ...string) node.Chunk {
	data := beginChunk(nil)
	for _, key := range keys {
		record := make([]byte, valueHeader+len(key))
		encodeValue(record, []byte(key), keyVersion{revision: 1}, []byte(key))
		data = appendRecord(data, []byte(key), record)
	}
	finishChunk(data, offset)
	return node.Chunk{Offset: offset, Data: data}
}

// readAll returns the keys of a chunk.
func readAll(c node.Chunk) (keys []string, err error) {
	r, err := verifyChunk(c)
	for err == nil {
		var key []byte
		if key, _, err = r.next(); key == nil {
			break
		}
		keys = append(keys, string(key))
	}
	return keys, err
}

// Pitfall 62.
func TestChunkChecksumDetectsAnyChange(t *testing.T) {
	c := chunkOf(1234, "ka", "kb", "mapplied")
	if keys, err := readAll(c); err != nil || len(keys) != 3 {
		t.Fatalf("unchanged: %q, %v", keys, err)
	}
	for i := range c.Data {
		for bit := range 8 {
			damaged := bytes.Clone(c.Data)
			damaged[i] ^= 1 << bit
			_, err := readAll(node.Chunk{Offset: c.Offset, Data: damaged})
			wantError(t, err, ErrCorrupt)
		}
	}
	for n := range c.Data {
		_, err := readAll(node.Chunk{Offset: c.Offset, Data: c.Data[:n]})
		wantError(t, err, ErrCorrupt)
	}
	_, err := readAll(node.Chunk{Offset: c.Offset + 1, Data: c.Data})
	wantError(t, err, ErrCorrupt)
}

// A valid checksum only proves that the chunk has not changed, not that its contents
// are valid.
func TestInvalidChunksAreRejected(t *testing.T) {
	cutRecord := chunkOf(0, "ka", "kb")
	cutRecord.Data = cutRecord.Data[:len(cutRecord.Data)-1]
	cutHeader := chunkOf(0, "ka")
	cutHeader.Data = append(cutHeader.Data, 1, 0, 0)
	endless := chunkOf(0, "ka")
	binary.LittleEndian.PutUint32(endless.Data[chunkHeader+2:], 1<<32-1)
	unsealed := chunkOf(0, "ka")
	unsealed.Data[len(unsealed.Data)-1] ^= 1
	for name, c := range map[string]node.Chunk{
		"descending keys":  chunkOf(0, "kb", "ka"),
		"a key twice":      chunkOf(0, "ka", "ka"),
		"an empty key":     chunkOf(0, ""),
		"a local key":      chunkOf(0, string(identityKey)),
		"beyond the range": chunkOf(0, "\xff"),
		"an endless key":   chunkOf(0, string(bytes.Repeat([]byte("k"), node.MaxPosition+1))),
		"a cut record":     cutRecord,
		"a cut header":     cutHeader,
		"an endless one":   endless,
		"a damaged record": unsealed,
	} {
		finishChunk(c.Data, 0)
		if keys, err := readAll(c); err == nil {
			t.Errorf("%s: accepted as %q", name, keys)
		} else {
			wantError(t, err, ErrCorrupt)
		}
	}
	_, err := readAll(node.Chunk{Data: make([]byte, node.MaxChunk+1)})
	wantError(t, err, ErrCorrupt)
}

// FuzzChunk looks for chunks that the reader accepts although no source would produce
// them.
func FuzzChunk(f *testing.F) {
	f.Add(chunkOf(0).Data, uint64(0))
	f.Add(chunkOf(5, "ka", "kb", "mapplied").Data, uint64(5))
	// Found by the fuzzer:
	f.Add([]byte("\"\x1e;!\x02\x00\x0e\x00\x00\x00ka\xb3\xe5\x0e\x8e\x01\x00\x00\x00\x00\x00\x00\x00ka\x02\x00\x0e\x00\x00\x00kb\xf5\x00\x00\x00\x00kb\b\x00\x14\x00\x00\x00m"), uint64(13))
	f.Add([]byte("\"\x1e;!\x02\x00\x0e\x00\x00\x00ka\xb3\xe5\x0e\x8e\x01\x00\x00\x00\x00\x00\x00\x00ka\x02\x00\x0e\x00\x00\x00kb\xf5x !\x01\x00\x00\x00\x00\x00\x00\x00kb\b\x00\x14\x00\x00\x00\x00\x80pplied\xf0\xd3\xday\x01\x00\x00\x00\x00\x00\x00\x00mapplied"), uint64(4))
	f.Add([]byte("\"\x1e;!\x02\x00\x0e\x00\x00\x00ka\xb3\xe5\x0e\x8e\x01\x00\x00\x00\x00\x00\x00\x00ka\x02\x00\x0e\x00\x00\x00kb\xf5x !\x01\x00\x00\x00\x00\x00\x00\x00kb\b\x00\x14\x00\x00\x00Wapp\xd3\x00el\x00\xdaip\x00dm\x00y\x00\xf0\x00a\xf0\x01plied"), uint64(80))
	f.Add([]byte("0\x8a\x8c\xb2("), uint64(0))
	f.Add([]byte("\"\x1e;!\x02\x00\x0e\xf7\x00\x00"), uint64(51))
	f.Fuzz(func(t *testing.T, data []byte, offset uint64) {
		readAll(node.Chunk{Offset: offset, Data: data}) // must not panic
		if len(data) < chunkHeader {
			return
		}
		data = bytes.Clone(data)
		finishChunk(data, offset) // so that most inputs pass the checksum
		r, err := verifyChunk(node.Chunk{Offset: offset, Data: data})
		again := beginChunk(nil)
		for err == nil {
			var key, record []byte
			if key, record, err = r.next(); key == nil {
				break
			}
			again = appendRecord(again, key, record)
		}
		finishChunk(again, offset)
		if err == nil && !bytes.Equal(again, data) {
			t.Errorf("%x was accepted, but its records encode as %x", data, again)
		}
	})
}

func testProgress() progress {
	l := logBuilder{term: 1}
	l.configuration(3)
	c, err := decodeConfiguration(encodeConfiguration(1, l.entries[0].Data))
	if err != nil {
		panic(err)
	}
	p := progress{tables: []uint64{5, 1 << 40}, position: node.Position{Offset: 77, After: []byte("ka")}}
	p.id[3] = 9
	p.snapshot.Last.Index, p.snapshot.Last.Term, p.snapshot.Configuration = 5, 2, c
	return p
}

func TestProgressRoundTrips(t *testing.T) {
	want := testProgress().encode()
	p, err := decodeProgress(want)
	if err != nil || !bytes.Equal(p.encode(), want) || p.position.Offset != 77 || p.tables[1] != 1<<40 {
		t.Errorf("%+v, %v", p, err)
	}
	for i := range want {
		damaged := bytes.Clone(want)
		damaged[i] ^= byte(1 + rand.IntN(255))
		_, err := decodeProgress(damaged)
		wantError(t, err, errProgress)
		_, err = decodeProgress(want[:i])
		wantError(t, err, errProgress)
	}
}

// FuzzProgress looks for bytes that the decoder accepts although the encoder does not
// produce them.
func FuzzProgress(f *testing.F) {
	f.Add(testProgress().encode())
	// Found by the fuzzer:
	f.Add([]byte("\xb6\x15\x8dx\x01\x00\x00\x00\t\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00M\x00\x00\x00\x00\x00\x00\x00\x02\x00\x02\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00ka\x02\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\xe4\xff\x00\x00\x00\x01\x03\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0.\x7f\x001\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0.155555:1\x03\x00\x00\x00\x00\x00\x17\x17\x17\x17\x17\x17\x17\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0"))
	f.Add([]byte("\xb6\x15\x8dx\x01\x00\x00:1\x02\x00\x00\x00\x00 \x00\x00\x00\x00\x00\x00M\x00\x00\x00\x00\x00\x00\x00\x02\x00\x02\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00ka\x02\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00 \x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x03\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0.1\x00\t\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0.1:1\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.\xfb\xfb\xfb\xfb\xfb\xfb\x00"))
	f.Add([]byte("\xb6\x15\x8dx\x01\x00\x00:1\x02\x00\x00\x00\x00 \x00\x00\x00\x00\x00\x00M\x00\x00\x00\x00\x00\x00\x00\x02\x00\x02\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00ka\x02\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x03\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0.1\x00\t\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0.1:1\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0.1:1\x00\x00"))
	f.Add([]byte("\xb6\x15\x8dx\x01\x00\x00\x00\t\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00M\x00\x00\x00\x00\x00\x00\x00\x02\x00\x02\x00\x00\x00\x05\x00\x00\x00\xe2\xff\xff\xff\x00\x00\x00\x00\x00\x01\x00\x00ka\x02\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x03\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0.1:1\x02\x00\x00\x00\x00\x00\x00\xff\xf3\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0.1:1\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0.0\a\a\a\a"))
	f.Add([]byte("\xb6\x15\x8dx\x01\x00\x02\x00\t\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00M\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) >= 4 {
			data = bytes.Clone(data)
			binary.LittleEndian.PutUint32(data, crc32.Checksum(data[4:], castagnoli))
		}
		if p, err := decodeProgress(data); err == nil && !bytes.Equal(p.encode(), data) {
			t.Errorf("%x was accepted, but encodes as %x", data, p.encode())
		}
	})
}
