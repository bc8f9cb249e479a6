//go:build !linux

package readme

import (
	"os"
	"os/exec"
)

// reexec does nothing: only Linux has network namespaces.
func reexec([]string) (code int, done bool) { return 0, false }

func prepareNetwork(bool) error { return nil }

func setProcessGroup(*exec.Cmd) {}

func interrupt(command *exec.Cmd) error { return command.Process.Signal(os.Interrupt) }
