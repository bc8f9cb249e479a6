package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"
)

// nonrootUID is the user that runs the node in a container.
const nonrootUID = 65532

// image builds a file for `docker load`, which podman and containerd also accept: one static binary and an empty data
// directory. Deployments written for Apache Kafka's image keep their data in /tmp or /var/lib/kafka/data, and may mount
// a configuration file.
func image(name, version, arch string, binary []byte, at time.Time) ([]byte, error) {
	var layer bytes.Buffer
	err := writeTar(&layer, "", []file{
		executable("duolog", binary),
		// a new volume inherits this owner, so the node can write to it
		{name: "data/", mode: 0o755, owner: nonrootUID},
		{name: "var/lib/kafka/data/", mode: 0o755, owner: nonrootUID},
		{name: "tmp/", mode: 0o1777},
	}, at)
	if err != nil {
		return nil, err
	}
	config, err := json.Marshal(map[string]any{
		"architecture": arch, "os": "linux", "created": at.UTC().Format(time.RFC3339),
		"config": map[string]any{
			"User":       fmt.Sprintf("%d:%d", nonrootUID, nonrootUID),
			"Entrypoint": []string{"/duolog"}, "Cmd": []string{"start"}, "WorkingDir": "/",
			"Env": []string{
				"DUOLOG_FALLBACK_DATA_DIR=/data", "DUOLOG_FALLBACK_CONFIG=/mnt/shared/config/server.properties",
				"DUOLOG_FALLBACK_LISTENERS=PLAINTEXT://:9092,ROCKETMQ://:10911,NAMESRV://:9876,GRPC://:8081,HTTP://:8080",
			},
			"Volumes": map[string]any{"/data": struct{}{}},
			"ExposedPorts": map[string]any{
				"9092/tcp": struct{}{}, "9876/tcp": struct{}{}, "10909/tcp": struct{}{}, "10911/tcp": struct{}{},
				"8080/tcp": struct{}{}, "8081/tcp": struct{}{}, "1883/tcp": struct{}{},
			},
			"Healthcheck": map[string]any{
				"Test": []string{"CMD", "/duolog", "health", "--clients"}, "Interval": 5 * time.Second,
				"Timeout":     6 * time.Second,
				"StartPeriod": time.Minute, "Retries": 3,
			},
			"Labels": map[string]string{
				"org.opencontainers.image.title": "duolog", "org.opencontainers.image.version": version,
				"org.opencontainers.image.licenses": "Apache-2.0",
			},
		},
		"rootfs": map[string]any{
			"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer.Bytes()))},
		},
		"history": []any{map[string]any{"created": at.UTC().Format(time.RFC3339), "created_by": "make image"}},
	})
	if err != nil {
		return nil, err
	}
	configName := fmt.Sprintf("%x.json", sha256.Sum256(config))
	manifest, err := json.Marshal([]any{
		map[string]any{"Config": configName, "RepoTags": []string{name}, "Layers": []string{"layer.tar"}},
	})
	if err != nil {
		return nil, err
	}
	return tarGz("",
		[]file{plain("manifest.json", manifest), plain(configName, config), plain("layer.tar", layer.Bytes())}, at)
}
