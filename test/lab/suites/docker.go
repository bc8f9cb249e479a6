package suites

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
)

// sarama's tests use `docker compose` to stop and start brokers and to read their logs. The `docker` command that they
// find is this program under another name, which forwards its arguments to the process that runs the nodes.
const (
	dockerName    = "docker"
	dockerAddress = "DUOLOG_SUITES_DOCKER"
)

// InvokedAsDocker reports whether the program was started as `docker`. If so, it must only call Docker.
func InvokedAsDocker() bool { return filepath.Base(os.Args[0]) == dockerName }

// Docker runs the stub command and returns its exit status.
func Docker(args []string) int {
	body, err := json.Marshal(args)
	if err == nil {
		var response *http.Response
		if response, err = http.Post("http://"+os.Getenv(dockerAddress), "application/json",
			bytes.NewReader(body)); err == nil {
			defer func() { _ = response.Body.Close() }() // already read
			_, err = io.Copy(os.Stdout, response.Body)
			if response.StatusCode != http.StatusOK {
				err = errors.Join(err, errors.New(response.Status))
			}
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "docker:", err)
		return 1
	}
	return 0
}

// serveDocker installs the stub command in dir and serves its requests for a cluster until ctx is canceled. The command
// needs env.
func serveDocker(ctx context.Context, dir string, c *cluster) (env string, err error) {
	program, err := os.Executable()
	if err != nil {
		return "", err
	}
	command := filepath.Join(dir, dockerName)
	if err := os.Remove(command); err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	if err := os.Symlink(program, command); err != nil {
		return "", err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var args []string
		if err := json.NewDecoder(r.Body).Decode(&args); err != nil || len(args) < 3 || args[0] != "compose" {
			http.Error(w, fmt.Sprintf("unsupported command %q", args), http.StatusNotImplemented)
			return
		}
		out, err := c.compose(ctx, args[1:])
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = io.WriteString(w, out) // the caller may have exited
	})}
	go func() { _ = server.Serve(l) }() // until it is closed
	context.AfterFunc(ctx, func() { _ = server.Close() })
	return dockerAddress + "=" + l.Addr().String(), nil
}
