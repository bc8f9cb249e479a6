package doctor

import (
	"context"
	"fmt"
	"net/http"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/internal/text"
)

// probeRegistry requests the root of the schema registry's API.
func (v *nodeCheck) probeRegistry(ctx context.Context, l config.Listener, address string) (string, error) {
	client, _, err := v.webClientFor(l)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, dial.WebURL(dial.ListenerURL(l, address)), nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	_ = response.Body.Close() // read-only
	switch response.StatusCode {
	case http.StatusOK:
		return "responds", nil
	case http.StatusUnauthorized:
		return "responds and requires authentication", nil
	}
	return "", fmt.Errorf("it responds with %s", response.Status)
}

// checkSchemas reports the size of a schema registry that is in use.
func (v *nodeCheck) checkSchemas(values map[string]float64) {
	const nearlyFull = 0.8
	versions, used := values["duolog_schema_registry_versions"], values["duolog_schema_registry_usage_ratio"]
	if versions == 0 {
		return
	}
	message := fmt.Sprintf("%s; %.0f %% of its capacity", text.Count(int(versions), "schema version"), 100*used)
	if used >= nearlyFull {
		v.note(Warning, "schema registry", "remove unused versions: duolog schema delete SUBJECT --permanent",
			"%s; a full registry rejects new versions", message)
		return
	}
	v.note(OK, "schema registry", "", "%s", message)
}
