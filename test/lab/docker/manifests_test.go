package docker

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"
	"go.yaml.in/yaml/v3"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
)

// object is a YAML mapping in its JSON representation.
type object = map[string]any

// documents reads the YAML documents of a file.
func documents(t *testing.T, source []byte) []object {
	t.Helper()
	var all []object
	for d := yaml.NewDecoder(bytes.NewReader(source)); ; {
		var document object
		err := d.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all
		}
		must.OK(t, err)
		text, err := json.Marshal(document)
		if err == nil {
			document = nil
			err = json.Unmarshal(text, &document)
		}
		must.OK(t, err)
		all = append(all, document)
	}
}

// at follows a path of keys and indexes. It returns nil if the path does not exist.
func at(value any, path ...any) any {
	for _, step := range path {
		switch s := step.(type) {
		case string:
			o, _ := value.(object)
			value = o[s]
		case int:
			list, _ := value.([]any)
			if s >= len(list) {
				return nil
			}
			value = list[s]
		}
	}
	return value
}

func list(value any, path ...any) []any {
	l, _ := at(value, path...).([]any)
	return l
}

func kubernetes(t *testing.T) *jsonschema.Resolved {
	t.Helper()
	text, err := os.ReadFile("testdata/kubernetes-1.28.json")
	must.OK(t, err)
	var schema jsonschema.Schema
	must.OK(t, json.Unmarshal(text, &schema))
	resolved, err := schema.Resolve(nil)
	must.OK(t, err)
	return resolved
}

// manifests maps each Kubernetes manifest to its object count. The last object defines the nodes.
var manifests = map[string]int{"duolog.yaml": 4, "duolog.secured.yaml": 5}

func manifest(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile("../../../docker/k8s/" + name)
	must.OK(t, err)
	return text
}

// TestKubernetesManifest validates the manifests against the Kubernetes schema, and checks that validation detects
// mistakes.
func TestKubernetesManifest(t *testing.T) {
	schema, text := kubernetes(t), manifest(t, "duolog.yaml")
	for name, objects := range manifests {
		all := documents(t, manifest(t, name))
		if len(all) != objects {
			t.Errorf("%s: %d objects, want %d", name, len(all), objects)
		}
		for _, document := range all {
			if err := schema.Validate(document); err != nil {
				t.Errorf("%s: %v %v: %v", name, document["kind"], at(document, "metadata", "name"), err)
			}
		}
	}
	for _, c := range []struct{ old, new string }{
		{"podManagementPolicy", "podManagmentPolicy"},
		{"serviceName: duolog\n", "serviceName: 7\n"},
		{"  replicas: 3\n", "  replicas: three\n"},
		{"{name: data, mountPath: /data}", "{name: data}"},
		{"apiVersion: apps/v1", "apiVersion: apps/v1beta1"},
	} {
		wrong := strings.Replace(string(text), c.old, c.new, 1)
		if wrong == string(text) {
			t.Fatalf("the manifest has no %q", c.old)
		}
		if documents := documents(t, []byte(wrong)); schema.Validate(documents[3]) == nil {
			t.Errorf("%q in place of %q is not found", c.new, c.old)
		}
	}
}

// options returns the options that a node derives from its environment.
func options(t *testing.T, environment map[string]string) config.Options {
	t.Helper()
	var given []config.GivenSetting
	for variable, value := range environment {
		if name, ours := strings.CutPrefix(variable, "DUOLOG_"); ours {
			name = strings.ToLower(strings.ReplaceAll(name, "_", "."))
			given = append(given, config.GivenSetting{Name: name, Value: value, Source: variable})
		}
	}
	o, err := config.MergeSettings(given)
	if err != nil || len(o.Notes) > 0 {
		t.Fatalf("%v: %v %v", environment, err, o.Notes)
	}
	return o
}

// checkVoter checks that a node advertises the address at which the other nodes expect it.
func checkVoter(t *testing.T, o *config.Options, advertised func(host string) string) {
	t.Helper()
	own := slices.IndexFunc(o.Cluster.Voters, func(v config.Voter) bool { return v.NodeID == o.NodeID })
	at := slices.IndexFunc(o.Listeners, func(l config.Listener) bool { return l.Protocol == config.Controller })
	if own < 0 || at < 0 {
		t.Fatalf("node %d is no voter, or has no listener %s", o.NodeID, config.Controller)
	}
	l := o.Listeners[at]
	if at := fmt.Sprintf("%s:%d", advertised(l.AdvertisedHost), l.AdvertisedPort); at != o.Cluster.Voters[own].Address {
		t.Errorf("node %d is at %s, its voters look for it at %s", o.NodeID, at, o.Cluster.Voters[own].Address)
	}
}

// TestKubernetesNodes checks the settings of the node in each pod.
func TestKubernetesNodes(t *testing.T) {
	for name := range manifests {
		t.Run(name, func(t *testing.T) { checkPods(t, documents(t, manifest(t, name))) })
	}
}

func checkPods(t *testing.T, all []object) {
	t.Helper()
	set := all[len(all)-1]
	container := at(set, "spec", "template", "spec", "containers", 0)
	replicas := int(at(set, "spec", "replicas").(float64))
	for pod := range replicas {
		fields := map[string]string{
			"metadata.name": fmt.Sprintf("duolog-%d", pod), "metadata.namespace": "shop",
			"metadata.labels['apps.kubernetes.io/pod-index']": strconv.Itoa(pod),
		}
		environment := map[string]string{}
		for _, variable := range list(container, "env") {
			value, _ := at(variable, "value").(string)
			if field, ok := at(variable, "valueFrom", "fieldRef", "fieldPath").(string); ok {
				value = fields[field]
			}
			for name, known := range environment {
				value = strings.ReplaceAll(value, "$("+name+")", known)
			}
			environment[at(variable, "name").(string)] = value
		}
		o := options(t, environment)
		if len(o.Cluster.Voters) != replicas {
			t.Errorf("%d voters, %d replicas", len(o.Cluster.Voters), replicas)
		}
		checkVoter(t, &o, func(host string) string { return strings.TrimSuffix(host, ".shop.svc") })
		for _, l := range o.Listeners {
			if l.Host == "127.0.0.1" { // unreachable from outside the pod
				continue
			}
			for _, where := range [][]any{list(container, "ports"), list(all[0], "spec", "ports")} {
				if !slices.ContainsFunc(where, func(p any) bool {
					return at(p, "port") == float64(l.Port) || at(p, "containerPort") == float64(l.Port)
				}) {
					t.Errorf("port %d of listener %s is not in %v", l.Port, l.Name, where)
				}
			}
		}
	}
}

// TestComposeCluster checks that the nodes of the compose file can reach each other and that the ports advertised to
// host clients are published.
func TestComposeCluster(t *testing.T) {
	text, err := os.ReadFile("../../../docker/compose.cluster.yaml")
	must.OK(t, err)
	services := at(documents(t, text)[0], "services").(object)
	for name, service := range services {
		environment := map[string]string{}
		for variable, value := range at(service, "environment").(object) {
			environment[variable] = value.(string)
		}
		o := options(t, environment)
		if len(o.Cluster.Voters) != len(services) || name != fmt.Sprintf("duolog-%d", o.NodeID) {
			t.Errorf("%s is node %d of %d", name, o.NodeID, len(o.Cluster.Voters))
		}
		checkVoter(t, &o, func(host string) string { return host })
		published := map[int]int{} // by host port
		for _, ports := range list(service, "ports") {
			publish(t, published, ports.(string))
		}
		for _, l := range o.Listeners {
			if l.AdvertisedHost != "127.0.0.1" {
				continue
			}
			ports := 1
			if l.Protocol == config.RocketMQ {
				ports = len(services) // one for each shard
			}
			for i := range ports {
				if published[l.AdvertisedPort+i] != l.Port+i {
					t.Errorf("%s: port %d of listener %s is not published at %d", name, l.Port+i, l.Name,
						l.AdvertisedPort+i)
				}
			}
		}
	}
}

// TestSecuredManifests checks that externally reachable listeners require authentication and that access without an ACL
// is denied.
func TestSecuredManifests(t *testing.T) {
	compose, err := os.ReadFile("../../../docker/compose.secured.yaml")
	must.OK(t, err)
	service := at(documents(t, compose)[0], "services", "duolog")
	published := map[int]int{}
	for _, ports := range list(service, "ports") {
		publish(t, published, ports.(string))
	}
	inCompose := map[string]string{}
	for variable, value := range at(service, "environment").(object) {
		inCompose[variable] = value.(string)
	}
	objects := documents(t, manifest(t, "duolog.secured.yaml"))
	inPod := map[string]string{"DUOLOG_NODE_ID": "0"}
	for _, variable := range list(objects[len(objects)-1], "spec", "template", "spec", "containers", 0, "env") {
		if value, ok := at(variable, "value").(string); ok {
			inPod[at(variable, "name").(string)] = strings.NewReplacer("$(POD_NAME)", "duolog-0", "$(POD_NAMESPACE)",
				"shop").Replace(value)
		}
	}
	for name, environment := range map[string]map[string]string{"compose": inCompose, "Kubernetes": inPod} {
		o, doors := options(t, environment), 0
		if !o.Security.Permissions.On || o.Security.Permissions.AllowWithoutRules {
			t.Errorf("%s: permissions are %+v", name, o.Security.Permissions)
		}
		for _, l := range o.Listeners {
			switch {
			case l.Host == "127.0.0.1":
			case l.Protocol == config.Controller:
				if !o.AuthenticatesNodes(l) {
					t.Errorf("%s: listener %s does not authenticate nodes", name, l.Name)
				}
				checkNodeCertificate(t, l.AdvertisedHost, "duolog-0.duolog")
			case o.Security.Signatures.Required && (l.Protocol == config.RocketMQ || l.Protocol == config.NameServer):
			case !l.SASL:
				t.Errorf("%s: listener %s accepts unauthenticated clients", name, l.Name)
			default:
				doors++
			}
			if l.AdvertisedHost == "127.0.0.1" && published[l.AdvertisedPort] != l.Port {
				t.Errorf("%s: port %d of listener %s is not published at %d", name, l.Port, l.Name, l.AdvertisedPort)
			}
		}
		if doors == 0 {
			t.Errorf("%s: no client can log in", name)
		}
	}
}

// checkNodeCertificate checks that the secured manifest's command creates a certificate for the hosts in namespace
// shop.
func checkNodeCertificate(t *testing.T, hosts ...string) {
	_, command, _ := strings.Cut(string(manifest(t, "duolog.secured.yaml")), "duolog tls generate '")
	names, _, _ := strings.Cut(command, "'")
	certificate := x509.Certificate{DNSNames: strings.Split(strings.ReplaceAll(names, "default", "shop"), ",")}
	for _, host := range hosts {
		must.OK(t, certificate.VerifyHostname(host))
	}
}

// publish parses 127.0.0.1:FIRST-LAST:FIRST-LAST.
func publish(t *testing.T, published map[int]int, ports string) {
	t.Helper()
	parts := strings.Split(ports, ":")
	if len(parts) != 3 || parts[0] != "127.0.0.1" {
		t.Fatalf("%q is published to more than this machine", ports)
	}
	span := func(text string) (first, count int) {
		from, to, many := strings.Cut(text, "-")
		first, err := strconv.Atoi(from)
		last := first
		if err == nil && many {
			last, err = strconv.Atoi(to)
		}
		must.OK(t, err)
		return first, last - first + 1
	}
	outside, count := span(parts[1])
	inside, _ := span(parts[2])
	for i := range count {
		published[outside+i] = inside + i
	}
}

func TestComposeTiered(t *testing.T) {
	text, err := os.ReadFile("../../../docker/compose.tiered.yaml")
	must.OK(t, err)
	services, environment := at(documents(t, text)[0], "services"), map[string]string{}
	for variable, value := range at(services, "duolog", "environment").(object) {
		if strings.HasPrefix(variable, "DUOLOG_") {
			environment[variable] = value.(string)
		}
	}
	r := options(t, environment).Remote
	creates := list(services, "minio", "entrypoint")[2].(string)
	if !r.Enable || r.BackupInterval == 0 ||
		!strings.Contains(creates, "/data/"+strings.TrimPrefix(r.S3.URL, "s3://")) ||
		at(services, "duolog", "environment", "AWS_SECRET_ACCESS_KEY") !=
			at(services, "minio", "environment", "MINIO_ROOT_PASSWORD") {
		t.Errorf("the node's store is %s at %s, and MinIO runs %q", r.S3.URL, r.S3.Endpoint, creates)
	}
}
