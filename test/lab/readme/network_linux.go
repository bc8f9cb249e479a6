package readme

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// reexec runs this program again in a private network namespace, where every port is free. done is false if the system
// does not allow that.
func reexec(args []string) (code int, done bool) {
	own, err := os.Executable()
	if err != nil {
		return 0, false
	}
	cmd := exec.Command(own, append([]string{"readme", "-inside"}, args...)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	// the namespace has no external network
	cmd.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=readonly", "GOPROXY=off")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return 0, false
	}
	_ = cmd.Wait() // the exit code is checked below
	return cmd.ProcessState.ExitCode(), true
}

// prepareNetwork brings up the loopback device in a new namespace.
func prepareNetwork(own bool) error {
	if !own {
		return nil
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(socket) }() // used only for ioctls
	loopback, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	loopback.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback); err != nil {
		return fmt.Errorf("the loopback device: %w", err)
	}
	return nil
}

// setProcessGroup makes a command and its children run in their own process group, as in a terminal.
func setProcessGroup(command *exec.Cmd) { command.SysProcAttr.Setpgid = true }

// interrupt sends SIGINT to the whole process group, like Ctrl-C.
func interrupt(command *exec.Cmd) error { return syscall.Kill(-command.Process.Pid, syscall.SIGINT) }
