//go:build !linux

package wan

import (
	"errors"
	"net/netip"
	"os"
)

func enterNewNamespace(netip.Addr) (*os.File, error) { return nil, errors.ErrUnsupported }
