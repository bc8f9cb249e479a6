package httpapi

import (
	"net/http"
	"time"
)

// registryPrefix is the root of the schema registry's API for the console, whose session cookie covers only prefix.
const registryPrefix = prefix + "/registry"

// serveRegistry admits a request like any other, and passes it to the registry, which has its own routes and errors.
func (s *server) serveRegistry(w http.ResponseWriter, r *http.Request) {
	// on error, the server's deadline applies
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(requestTimeout + writeTimeout))
	c := &call{server: s, ctx: r.Context(), w: w, r: r}
	served := false
	_, err := c.serve(endpoint{method: http.MethodGet, serve: func(c *call) (any, error) {
		served = true
		c.node.ServeRegistry(w, r.WithContext(c.ctx), c.caller)
		return nil, nil
	}})
	if !served {
		respond(w, nil, err)
	}
}
