package clients

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// minioPackage is the conda-forge package of the S3 server for tests.
const minioPackage = "minio-server=2025.01.20"

// MinIO returns the path of the MinIO server, from the MINIO environment variable or else from PATH. If neither has it,
// MinIO installs the conda-forge package below dir, which needs micromamba.
func MinIO(ctx context.Context, dir string, progress io.Writer) (string, error) {
	if named := os.Getenv("MINIO"); named != "" {
		return exec.LookPath(named)
	}
	prefix, err := filepath.Abs(filepath.Join(dir, "minio"))
	if err != nil {
		return "", err
	}
	installed := filepath.Join(prefix, "bin", "minio")
	for _, name := range []string{"minio", installed} {
		if found, err := exec.LookPath(name); err == nil {
			return found, nil
		}
	}
	i := &installer{progress: progress}
	if err := i.runWithRetry(ctx, "micromamba", "create", "-y", "-q", "-p", prefix, "-c", "conda-forge",
		minioPackage); err != nil {
		return "", fmt.Errorf("install MinIO, or set MINIO to its path: %w", err)
	}
	return exec.LookPath(installed)
}
