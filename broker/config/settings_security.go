package config

import "time"

var authorizationSection = Section{"Authorization", []Setting{{
	Name: "authorizer.class.name", Static: true, field: authorizerField,
	Doc: "Set to " + standardAuthorizer +
		" to enforce ACLs (duolog acl) for clients of all protocols. If empty, all clients have full access. " +
		"It must be the same on all nodes.",
}, {
	Name: "super.users", Static: true, field: text(func(o *Options) *string {
		return &o.Security.Permissions.SuperUsers
	}),
	Doc: "Semicolon-separated list of principals with full access regardless of ACLs, such as " +
		"User:admin;User:backup.",
}, {
	Name: "allow.everyone.if.no.acl.found", Static: true,
	field: boolean(func(o *Options) *bool { return &o.Security.Permissions.AllowWithoutRules }),
	Doc:   "Allow all clients full access to any topic, group or other resource that has no ACLs.",
}}}

var tlsSection = Section{"TLS", []Setting{{
	Name: "ssl.keystore.location", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.TLS.Keystore }),
	Doc: "The PEM or PKCS12 file with the node's private key, certificate and intermediate certificates. It can " +
		"be replaced at runtime.",
}, {
	Name: "ssl.keystore.type", Static: true, PerListener: true, Choices: storeTypes,
	field: storeType(func(o *Options) *string { return &o.Security.TLS.StoreType }),
	Doc: "The format of the keystore. The node detects it automatically. A JKS file must be converted unless its " +
		"content is PKCS12.",
}, {
	Name: "ssl.keystore.password", Static: true, PerListener: true,
	field: secret(func(o *Options) *string { return &o.Security.TLS.KeystorePassword }),
	Doc:   "The password of a PKCS12 keystore.",
}, {
	Name: "ssl.key.password", Static: true, PerListener: true,
	field: secret(func(o *Options) *string { return &o.Security.TLS.KeyPassword }),
	Doc:   "The passphrase of a PEM private key.",
}, {
	Name: "ssl.keystore.key", Static: true, PerListener: true,
	field: secret(func(o *Options) *string { return &o.Security.TLS.Key }),
	Doc:   "The private key as an inline value, instead of a keystore file.",
}, {
	Name: "ssl.keystore.certificate.chain", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.TLS.Chain }),
	Doc:   "The certificate chain as an inline value, instead of a keystore file.",
}, {
	Name: "ssl.truststore.location", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.TLS.Truststore }),
	Doc: "The PEM or PKCS12 file with the CA certificates that verify node and client certificates. Any holder " +
		"of a certificate from these CAs can join as a node, unless " +
		"listener.name.controller.ssl.truststore.location specifies other CAs. The file can be replaced at " +
		"runtime.",
}, {
	Name: "ssl.truststore.type", Static: true, PerListener: true, Choices: storeTypes,
	field: storeType(func(o *Options) *string { return &o.Security.TLS.TrustType }),
	Doc:   "The format of the truststore. The node detects it automatically.",
}, {
	Name: "ssl.truststore.password", Static: true, PerListener: true,
	field: secret(func(o *Options) *string { return &o.Security.TLS.TruststorePassword }),
	Doc:   "The password of a PKCS12 truststore.",
}, {
	Name: "ssl.truststore.certificates", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.TLS.Authorities }),
	Doc:   "The CA certificates as an inline value, instead of a truststore file.",
}, {
	Name: "ssl.client.auth", Static: true, PerListener: true,
	Choices: []string{ClientAuthNone, ClientAuthRequested, ClientAuthRequired, ""},
	field:   text(func(o *Options) *string { return &o.Security.TLS.ClientAuth }),
	Doc: "Whether the connecting side must present a certificate. If not set, nodes must and clients need not. " +
		"If client listeners also use TLS, this setting applies to clients, and " +
		"listener.name.controller.ssl.client.auth applies to nodes. With none for nodes, any host that can " +
		"connect can join as a node.",
}, {
	Name: "controller.tls.mode", Static: true, Choices: []string{TLSEnforcing, TLSPermissive},
	field: choice(TLSEnforcing, TLSPermissive, func(o *Options) *bool { return &o.Security.PermissiveNodeTLS }),
	Doc: "Whether a CONTROLLER listener with TLS rejects plaintext connections. With permissive, the node also " +
		"connects to nodes without TLS, so that a rolling restart can enable TLS; nodes are not authenticated " +
		"until the mode is enforcing.",
}, {
	Name: "ssl.principal.mapping.rules", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.TLS.Principals }),
	Doc: "Comma-separated rules that map a client certificate's distinguished name to a user name. A rule is " +
		"DEFAULT or RULE:pattern/replacement/, optionally followed by L or U for lower or upper case. The first " +
		"matching rule applies. Without rules, the user name is the distinguished name, such as CN=alice,OU=….",
}, {
	Name: "ssl.enabled.protocols", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.TLS.Versions }),
	Doc: "The TLS versions that clients can use: TLSv1.2, TLSv1.3 or, if not set, both. Connections between " +
		"nodes use TLS 1.3.",
}, {
	Name: "ssl.cipher.suites", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.TLS.Ciphers }),
	Doc: "Comma-separated list of the TLS 1.2 cipher suites that clients can use. All TLS 1.3 suites are always " +
		"enabled.",
}, {
	Name: "ssl.endpoint.identification.algorithm", Static: true, PerListener: true, Choices: []string{"https", ""},
	field: choice("https", "", func(o *Options) *bool { return &o.Security.TLS.AnyHost }),
	Doc: "https: verify that a node's certificate matches the host name by which other nodes connect to it. " +
		"Empty: do not verify the host name.",
}, {
	Name: "tls.server.mode", Static: true, Choices: []string{TLSPermissive, TLSEnforcing, TLSDisabled},
	field: text(func(o *Options) *string { return &o.Security.RocketMQTLS.Mode }),
	Doc: "TLS mode for RocketMQ clients. permissive accepts TLS and plaintext on the same port, enforcing " +
		"rejects plaintext, and disabled rejects TLS. Without a certificate (tls.server.certPath or " +
		"ssl.keystore.location), the node generates a self-signed one: connections are encrypted, but clients " +
		"cannot verify the node's identity.",
}, {
	Name: "tls.server.certPath", Static: true,
	field: text(func(o *Options) *string { return &o.Security.RocketMQTLS.Keystore }),
	Doc: "The PEM file with the certificate presented to RocketMQ clients. If not set, the certificate in " +
		"ssl.keystore.location is used.",
}, {
	Name: "tls.server.keyPath", Static: true,
	field: text(func(o *Options) *string { return &o.Security.RocketMQTLS.KeyFile }),
	Doc:   "The PEM file with the private key for tls.server.certPath.",
}, {
	Name: "tls.server.keyPassword", Static: true,
	field: secret(func(o *Options) *string { return &o.Security.RocketMQTLS.KeyPassword }),
	Doc:   "The passphrase of the key in tls.server.keyPath.",
}, {
	Name: "tls.server.need.client.auth", Static: true, Choices: []string{ClientAuthNone, "optional", "require"},
	field: clientAuthField,
	Doc:   "Whether RocketMQ clients that use TLS must present a certificate.",
}, {
	Name: "tls.server.authClient", Static: true,
	field: boolean(func(o *Options) *bool { return &o.Security.RocketMQTLS.CheckClients }),
	Doc:   "Accept only RocketMQ client certificates signed by a CA in tls.server.trustCertPath.",
}, {
	Name: "tls.server.trustCertPath", Static: true,
	field: text(func(o *Options) *string { return &o.Security.RocketMQTLS.Truststore }),
	Doc:   "The PEM file with the CA certificates that verify RocketMQ client certificates.",
}}}

var authenticationSection = Section{"Authentication", []Setting{{
	Name: "sasl.enabled.mechanisms", Static: true, PerListener: true, field: mechanismsField,
	Doc: "Comma-separated list of the SASL mechanisms of SASL_SSL and SASL_PLAINTEXT listeners: SCRAM-SHA-256, " +
		"SCRAM-SHA-512, PLAIN (which transmits the password) and OAUTHBEARER. Users are managed with duolog " +
		"user, except for OAUTHBEARER, where the token identifies the user.",
}, {
	Name: "connections.max.reauth.ms", Unit: "ms", Static: true, PerListener: true, Max: MaxRetentionMs,
	Capped: true, field: millis(func(o *Options) *time.Duration { return &o.Security.Logins.Session }),
	Doc: "The session lifetime after which a client must re-authenticate on its connection (KIP-368). Most " +
		"clients do so automatically. 0 disables re-authentication.",
}, {
	Name: "connection.failed.authentication.delay.ms", Unit: "ms", Static: true, Max: maxSetting,
	field: orNone(millis(func(o *Options) *time.Duration { return &o.Security.Logins.Delay })),
	Doc:   "The delay before the response to a failed authentication.",
}, {
	Name: "sasl.oauthbearer.jwks.endpoint.url", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.Logins.Tokens.Keys }),
	Doc:   "The URL of the JSON Web Key Set that verifies OAUTHBEARER tokens: https://… or file:///path.",
}, {
	Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Unit: "ms", Static: true, PerListener: true, Min: 1000,
	Max: MaxRetentionMs, Capped: true,
	field: millis(func(o *Options) *time.Duration { return &o.Security.Logins.Tokens.Refresh }),
	Doc: "The interval at which the key set is refreshed. A token with an unknown key triggers an immediate " +
		"refresh.",
}, {
	Name: "sasl.oauthbearer.expected.issuer", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.Logins.Tokens.Issuer }),
	Doc: "The required issuer (iss) of a token. If not set, any token signed by a key in the key set is " +
		"accepted.",
}, {
	Name: "sasl.oauthbearer.expected.audience", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.Logins.Tokens.Audience }),
	Doc: "Comma-separated list of accepted audiences (aud). If not set, tokens issued for other services are " +
		"also accepted.",
}, {
	Name: "sasl.oauthbearer.sub.claim.name", Static: true, PerListener: true,
	field: text(func(o *Options) *string { return &o.Security.Logins.Tokens.Subject }),
	Doc:   "The token claim that contains the user name.",
}, {
	Name: "sasl.oauthbearer.clock.skew.seconds", Unit: "s", Static: true, PerListener: true, Max: 86_400,
	field: duration(time.Second, func(o *Options) *time.Duration { return &o.Security.Logins.Tokens.Skew }),
	Doc:   "The allowed clock skew between the node and the token issuer.",
}, {
	Name: "authenticationEnabled", Static: true,
	field: boolean(func(o *Options) *bool { return &o.Security.Signatures.Required }),
	Doc: "Require RocketMQ clients to sign their requests, with a user name as the access key and the password " +
		"as the secret key (duolog user add --rocketmq). If false, signed requests are still authenticated, and " +
		"unsigned requests are accepted too.",
}, {
	Name: "rocketmq.password.key.file", Static: true,
	field: text(func(o *Options) *string { return &o.Security.Signatures.KeyFile }),
	Doc: "The file with the key that encrypts the passwords of users who sign requests: one line of at least 16 " +
		"bytes. It must be the same on all nodes. Additional lines hold older keys, which are used only for " +
		"decryption.",
}}}
