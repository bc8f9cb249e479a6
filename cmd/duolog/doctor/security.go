package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/settings"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/authorizer"
)

// sharedSecuritySettings must be the same on all nodes.
var sharedSecuritySettings = []string{
	"authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found", "authenticationEnabled",
}

// secured reports whether the node authenticates or authorizes clients.
func (v *nodeCheck) secured(listeners []config.Listener) bool {
	return v.settings["authorizer.class.name"] != "" || v.settings["authenticationEnabled"] == "true" ||
		v.settings["tls.server.need.client.auth"] == "require" ||
		slices.ContainsFunc(listeners, func(l config.Listener) bool {
			return l.SASL ||
				l.TLS && l.Protocol == config.Kafka && v.settings["ssl.client.auth"] == config.ClientAuthRequired
		})
}

// checkSecurity reports settings that undermine the security of a node.
func (v *nodeCheck) checkSecurity(listeners []config.Listener) {
	for _, problem := range config.SuperUserProblems(v.settings["super.users"]) {
		v.note(Warning, "super.users", "correct the setting and restart the node", "%s", problem)
	}
	i := slices.IndexFunc(listeners, func(l config.Listener) bool { return l.Protocol == config.Controller })
	if i < 0 || !v.secured(listeners) {
		return
	}
	var remedy string
	switch {
	case !listeners[i].TLS:
		remedy = "create certificates with duolog tls generate, and follow docs/cluster.md#tls-between-nodes"
	case v.settings["controller.tls.mode"] == config.TLSPermissive:
		remedy = "once all nodes use TLS, set controller.tls.mode=enforcing and perform a rolling restart"
	case v.settings[settings.NodeClientAuth] != "":
		remedy = "set " + settings.NodeClientAuth + "=required and restart the node"
	default:
		v.note(OK, "node authentication", "", "listener %s requires a certificate", listeners[i].Name)
		return
	}
	v.note(Warning, "node authentication", remedy,
		"the CONTROLLER listener does not authenticate nodes, so any host that can reach it has full access")
}

// compareSecurity reports the security settings that differ between nodes.
func (d *doctor) compareSecurity() {
	unordered := func(value string) string { // the order of super users is irrelevant
		return strings.Join(slices.Sorted(slices.Values(authorizer.ParsePrincipals(value))), ";")
	}
	for _, name := range sharedSecuritySettings {
		if values := d.differences(name, unordered); values != "" {
			d.note(Warning, "setting "+name, "unless a rolling restart is in progress, use one value on all nodes",
				"%s; clients can connect to the least strict node", values)
		}
	}
}

// differences lists the values of a setting with their nodes, or returns "" if all nodes have the same.
func (d *doctor) differences(name string, normalize func(string) string) string {
	nodes := map[string][]int32{} // by value
	for _, id := range slices.Sorted(maps.Keys(d.nodeSettings)) {
		value := normalize(d.nodeSettings[id][name])
		nodes[value] = append(nodes[value], id)
	}
	if len(nodes) < 2 {
		return ""
	}
	var values []string
	for _, value := range slices.Sorted(maps.Keys(nodes)) {
		values = append(values, fmt.Sprintf("%q on %s", value, output.NodeNames(nodes[value], "and")))
	}
	return strings.Join(values, ", ")
}

// webClientFor returns an HTTP client with the TLS flags. private reports whether it can send a password to address
// without exposing it: the server's certificate is verified, or the node runs on this machine.
func (v *nodeCheck) webClientFor(l config.Listener) (client *http.Client, private bool, err error) {
	security, err := v.securityOf(l)
	if err != nil {
		return nil, false, err
	}
	trusted := l.TLS && (!security.TLS.InsecureSkipVerify || v.Dialer.Options["tls-insecure"] == "true")
	local := !v.remote && hostport.IsLoopback(l.AdvertisedHost)
	private = trusted || local
	return &http.Client{
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: security.TLS, DisableKeepAlives: true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, private, nil
}

// probeHTTP checks a node's readiness.
func (v *nodeCheck) probeHTTP(ctx context.Context, l config.Listener, address string) (string, error) {
	client, _, err := v.webClientFor(l)
	if err != nil {
		return "", err
	}
	if v.isUnfit {
		return "responds", nil // it has served the metrics, and would only repeat the problem
	}
	return dial.Ready(ctx, client, dial.ListenerURL(l, address), true)
}

// scrape requests a node's metrics, with the password of --login if that is safe.
func (v *nodeCheck) scrape(ctx context.Context, l config.Listener, address string) (*http.Response, error) {
	client, private, err := v.webClientFor(l)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		dial.WebURL(dial.ListenerURL(l, address))+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err == nil && response.StatusCode == http.StatusForbidden && v.Dialer.Options["login"] != "" {
		_ = response.Body.Close() // read-only
		if !private {
			return nil, errors.New("authentication is required, and the password is sent only over HTTPS with " +
				"--tls or --tls-ca, or to a loopback address")
		}
		request.SetBasicAuth(v.Dialer.Options["login"], v.Dialer.Options[profile.PasswordOption])
		response, err = client.Do(request)
	}
	if err != nil || response.StatusCode == http.StatusOK {
		return response, err
	}
	defer func() { _ = response.Body.Close() }() // read-only
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
	return nil, fmt.Errorf("%s: %s", response.Status, text.Message(strings.TrimSpace(string(reason))))
}
