package broker

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// By default, the HTTP listener is at least as protected as the client listeners.
func TestAPIRequiresAuthentication(t *testing.T) {
	for listeners, want := range map[string]bool{
		"HTTP://127.0.0.1:1,PLAINTEXT://127.0.0.1:2,SASL_PLAINTEXT://:3": false,
		"HTTP://:1,PLAINTEXT://:2":                                       false,
		"HTTP://:1,PLAINTEXT://127.0.0.1:2,SASL_PLAINTEXT://:3":          true,
		"HTTP://127.0.0.1:1,SASL_PLAINTEXT://:3,CONTROLLER://:4":         true,
	} {
		o, err := MergeSettings([]GivenSetting{{Name: "listeners", Value: listeners}})
		must.OK(t, err)
		o = o.withDefaults()
		if got := o.loginRequired(o.Listeners[0]); got != want {
			t.Errorf("%s: %v, want %v", listeners, got, want)
		}
	}
}
