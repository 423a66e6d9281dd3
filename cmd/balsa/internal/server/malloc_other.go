//go:build !cgo

package server

const pebbleUsesMalloc = false

func limitMalloc() {}
