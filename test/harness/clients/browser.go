package clients

import (
	"context"
	"io"
	"os"
	"os/exec"
)

// Browser returns the path of Chromium: the environment variable CHROMIUM, or else the one on the path. Without either it installs
// Debian's, with fonts for both languages of the console.
func Browser(ctx context.Context, progress io.Writer) (string, error) {
	if named := os.Getenv("CHROMIUM"); named != "" {
		return exec.LookPath(named)
	}
	if found, err := exec.LookPath("chromium"); err == nil {
		return found, nil
	}
	i := &installer{progress: progress}
	if err := i.packages(ctx, []string{"chromium", "fonts-inter", "fonts-noto-cjk"}); err != nil {
		return "", err
	}
	return exec.LookPath("chromium")
}
