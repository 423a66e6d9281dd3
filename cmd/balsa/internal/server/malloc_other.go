//go:build !cgo

package server

import "context"

const pebbleUsesMalloc = false

func limitMalloc() {}

func (budget) watchMalloc(context.Context) {}
