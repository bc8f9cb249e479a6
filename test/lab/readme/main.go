// Package readme tests the documentation as a new user would. It clones the committed tree into an empty directory and
// runs the commands of README.md and then README.zh-CN.md verbatim. It then runs the pages in docs/, each with a fresh
// node.
//
// Blocks marked sh are run line by line. A block marked "sh server" runs in its own terminal and is stopped with Ctrl-C
// before a block marked "sh stopped". Python, JavaScript, Go and Java programs are run unmodified. Other blocks are
// ignored. Translations have the same code as their originals (package manual checks this), so only the originals in
// docs/ are run. The pages use the default ports, so the test runs in a private network namespace where the system
// allows it.
package readme

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/testing/manual"
	"github.com/duolog/duolog/test/harness/clients"
)

const timeout = 40 * time.Minute

// Run runs the commands in the pages.
func Run(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("readme", flag.ExitOnError)
	inside := f.Bool("inside", false, "already running in a private network namespace")
	cache := f.String("cache", ".cache/conformance", "installation directory of third-party clients")
	only := f.String("only", "", "run only the pages with this name prefix, such as README.md or docs/ba")
	_ = f.Parse(args) // exits on error
	home, err := clients.Install(ctx, clients.Clients, *cache, os.Stdout)
	if err != nil {
		return err
	}
	if !*inside {
		if code, done := reexec(args); done {
			os.Exit(code)
		}
	}
	ctx, end := context.WithTimeout(ctx, timeout)
	defer end()
	if err := prepareNetwork(*inside); err != nil {
		return err
	}
	return followAll(ctx, home, *only)
}

func followAll(ctx context.Context, home *clients.Installation, only string) (err error) {
	pages, err := manual.Read(os.DirFS("."))
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "duolog-readme-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	count := 0
	for _, page := range pages {
		folder := path.Dir(page.Path)
		if !strings.HasPrefix(page.Path, only) || folder != "." && folder != "docs" ||
			!slices.ContainsFunc(page.Blocks, runnable) {
			continue
		}
		fmt.Println(page.Path)
		r := &reader{ctx: ctx, clients: home, clone: filepath.Join(dir, "docs")}
		if folder == "." {
			r.clone = filepath.Join(dir, page.Path)
		}
		if err := r.follow(page, folder == "."); err != nil {
			return fmt.Errorf("%s: %w", page.Path, err)
		}
		count++
	}
	if count == 0 {
		return errors.New("no page has commands")
	}
	fmt.Printf("OK  the commands of %d pages run as written\n", count)
	return nil
}

// runnable reports whether a user would paste and run the block.
func runnable(b manual.Block) bool {
	return programs[b.Kind] != nil || b.Kind == plain || b.Kind == server || b.Kind == stopped
}

// The kinds of shell blocks that are run.
const (
	plain   = "sh"
	server  = "sh server"
	stopped = "sh stopped"
)
