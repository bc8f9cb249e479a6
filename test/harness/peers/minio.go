package peers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/internal/testing/loopback"
)

// The credentials and the bucket of a MinIO server.
const (
	MinIOAccessKey = "duolog-test"
	MinIOSecretKey = "duolog-test-secret"
	MinIOBucket    = "duolog"
)

// MinIO is an S3 server on 127.0.0.1 with one bucket.
type MinIO struct {
	Endpoint string
	Process  *os.Process
	cmd      *exec.Cmd
}

// StartMinIO runs the server with its data in dir, until Stop is called or ctx is done.
func StartMinIO(ctx context.Context, binary, dir string) (*MinIO, error) {
	free, err := loopback.FreeAddresses(1)
	if err == nil {
		err = os.MkdirAll(filepath.Join(dir, "data", MinIOBucket), 0o755)
	}
	if err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir, "minio.log"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // the process has its own descriptor
	m := &MinIO{Endpoint: "http://" + free[0]}
	m.cmd = exec.CommandContext(ctx, binary, "server", "--quiet", "--address", free[0], filepath.Join(dir, "data"))
	m.cmd.Stdout = log
	m.cmd.Stderr = log
	m.cmd.Env = []string{
		"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "GOMEMLIMIT=1GiB", "MINIO_ROOT_USER=" + MinIOAccessKey,
		"MINIO_ROOT_PASSWORD=" + MinIOSecretKey, "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
		"MINIO_CI_CD=on",
	}
	if err := m.cmd.Start(); err != nil {
		return nil, err
	}
	m.Process = m.cmd.Process
	if err := m.awaitReady(ctx); err != nil {
		m.Stop()
		said, _ := os.ReadFile(log.Name())
		return nil, fmt.Errorf("MinIO did not start: %w\n%s", err, said)
	}
	return m, nil
}

func (m *MinIO) awaitReady(ctx context.Context) error {
	store, err := s3.Open(m.Config("ready"))
	if err != nil {
		return err
	}
	defer store.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for {
		if err = store.Put(ctx, "ready", []byte{1}); err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// Config returns the configuration of a prefix in the server's bucket.
func (m *MinIO) Config(prefix string) s3.Config {
	return s3.Config{
		URL: s3.Scheme + MinIOBucket + "/" + prefix, Endpoint: m.Endpoint, AccessKey: MinIOAccessKey,
		SecretKey: MinIOSecretKey,
	}
}

// Env returns the environment that points duolog at the server.
func (m *MinIO) Env() []string {
	return []string{
		"AWS_ENDPOINT_URL_S3=" + m.Endpoint, "AWS_ACCESS_KEY_ID=" + MinIOAccessKey,
		"AWS_SECRET_ACCESS_KEY=" + MinIOSecretKey, "AWS_SESSION_TOKEN=", "AWS_REGION=us-east-1",
	}
}

// Stop kills the server.
func (m *MinIO) Stop() {
	_ = m.Process.Kill() // it may have exited
	_ = m.cmd.Wait()     // reports the kill
}
