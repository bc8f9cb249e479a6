package node

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
)

// Get fetches a path from a node's HTTP listener. Any status other than 200 is an error that includes the body.
func Get(ctx context.Context, address, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // read-only
	page, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, response.Status, bytes.TrimSpace(page))
	}
	return page, err
}

// Metrics returns the values of a node's metrics, in the order of names. Each name includes its labels.
func Metrics(ctx context.Context, address string, names ...string) ([]float64, error) {
	page, err := Get(ctx, address, "/metrics")
	if err != nil {
		return nil, err
	}
	values, found := make([]float64, len(names)), 0
	for line := range bytes.Lines(page) {
		name, value, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
		if i := slices.Index(names, string(name)); i >= 0 {
			if values[i], err = strconv.ParseFloat(string(value), 64); err != nil {
				return nil, fmt.Errorf("metric %s: %w", name, err)
			}
			found++
		}
	}
	if found < len(names) {
		return nil, fmt.Errorf("requested metrics %v, but the node exports only %d of them", names, found)
	}
	return values, nil
}
