package mirrorapi

import "time"

// Registry says how to connect to the schema registry of a source. Secrets are stored encrypted and never reported.
type Registry struct {
	// URLs are those of the registry's nodes. One may include the user and the password.
	URLs []string `json:"urls"`

	// User and Password are HTTP Basic credentials, and Token is a bearer token.
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Token    string `json:"token,omitempty"`

	TLSInsecure bool `json:"tlsInsecure,omitempty"` // skips the verification of certificates
	// CA, Certificate and Key are PEM text.
	CA          string `json:"ca,omitempty"`
	Certificate string `json:"certificate,omitempty"`
	Key         string `json:"key,omitempty"`
}

// RegistryStatus is the state of the copy of a schema registry.
type RegistryStatus struct {
	URLs []string `json:"urls"`
	// Writable is set once the mirror is promoted.
	Writable bool `json:"writable"`
	// Subjects and Versions count those of the source, including the soft-deleted ones.
	Subjects int `json:"subjects"`
	Versions int `json:"versions"`
	// Differences counts the versions and settings of the source that are not here.
	Differences int `json:"differences"`
	// LastContact is when the source was last read completely.
	LastContact time.Time `json:"lastContact,omitzero"`
	Error       string    `json:"error,omitempty"`
	// Warnings name what is not copied, and what exists only here.
	Warnings []string `json:"warnings"`
}
