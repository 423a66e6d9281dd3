package api

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

func TestOnlyLongBodiesWaitForDecoder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDecoders()
		decode := func(length int) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := decodeInTurn(ctx, d, make([]byte, length), func([]byte) (int, error) { return 0, nil })
			return err
		}
		for range cap(d) {
			if err := decode(longestLockBody + 1); err != nil {
				t.Errorf("while a decoder is free: %v", err)
			}
			d <- struct{}{} // as if a body were being decoded
		}
		if long, short := decode(longestLockBody+1), decode(longestLockBody); !errors.Is(long, raft.ErrBusy) || short != nil {
			t.Errorf("while none is free, a long body: %v; a short one: %v", long, short)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		many := bytes.Repeat([]byte("{},"), fewOperations+1)
		if _, err := decodeInTurn(ctx, d, many, func([]byte) (int, error) { return 0, nil }); !errors.Is(err, raft.ErrBusy) {
			t.Errorf("a short body with many operations: %v", err)
		}
	})
}
