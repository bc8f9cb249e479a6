package clients

import (
	"context"
	"io"
	"os"
	"os/exec"
)

// Browser returns the path of Chromium, from the CHROMIUM environment variable or else from PATH. If neither has it,
// Browser installs the Debian package, with fonts for both console languages.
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
