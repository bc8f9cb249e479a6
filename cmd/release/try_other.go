//go:build !linux

package main

import "errors"

func (r *release) try() error { return errors.New("a Debian package can only be tested on Linux") }
