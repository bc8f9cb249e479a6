package conformance

// usersTool sets a user's SCRAM credentials, one mechanism per request, as Kafka requires.
func usersTool(s *stage) {
	user := s.own("user")
	entity := []string{"--entity-type", "users", "--entity-name", user}
	configs := func(args ...string) result {
		return s.tool("", "kafka.admin.ConfigCommand", append(entity, args...)...)
	}
	must := func(args ...string) string {
		return s.mustTool("kafka.admin.ConfigCommand", append(entity, args...)...)
	}

	must("--alter", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=pencil]")
	must("--alter", "--add-config", "SCRAM-SHA-512=[password=pencil]")
	out := must("--describe")
	s.matches("the user", out, "^SCRAM credential configs for user-principal '"+user+
		"' are SCRAM-SHA-(256=iterations=8192|512=iterations=4096), "+
		"SCRAM-SHA-(256=iterations=8192|512=iterations=4096)$")
	s.lacks("the user", out, "pencil")

	s.contains("both at once", configs("--alter", "--add-config",
		"SCRAM-SHA-256=[password=a],SCRAM-SHA-512=[password=b]").all(), "DuplicateResourceException")

	must("--alter", "--delete-config", "SCRAM-SHA-256")
	s.matches("the user", must("--describe"),
		"^SCRAM credential configs for user-principal '"+user+"' are SCRAM-SHA-512=iterations=4096$")
	s.contains("deleted credential", configs("--alter", "--delete-config", "SCRAM-SHA-256").all(),
		"ResourceNotFoundException")
	must("--alter", "--delete-config", "SCRAM-SHA-512")
	s.lacks("nobody", must("--describe"), "SCRAM-SHA")
}
