package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/lab/docker"
)

// runInstall installs the third-party software of the checks in .ci/run. Each check also installs the software that it
// lacks, but two checks must not do so at the same time.
func runInstall(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("install", flag.ExitOnError)
	cache := f.String("cache", ".cache/conformance", "installation directory of third-party clients")
	_ = f.Parse(args) // exits on error
	for _, scope := range []clients.Scope{clients.Clients, clients.Ecosystem} {
		if _, err := clients.Install(ctx, scope, *cache, os.Stdout); err != nil {
			return err
		}
	}
	if _, err := clients.Browser(ctx, os.Stdout); err != nil {
		return err
	}
	if _, err := clients.MinIO(ctx, filepath.Dir(*cache), os.Stdout); err != nil {
		fmt.Println("MinIO is not installed:", err) // make test-tiered fails without it
	}
	if err := docker.Install(ctx); err != nil {
		fmt.Println("Docker is not installed:", err) // the Docker check decides whether that is a failure
	}
	return nil
}
