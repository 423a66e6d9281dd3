//go:build !linux

package main

import (
	"errors"
	"os/exec"
)

func killWithParent(*exec.Cmd) {}

func checkDisk(string) error { return errors.New("this program needs Linux") }
