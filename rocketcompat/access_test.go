package rocketcompat

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// accessRequest sends a request as an administrator and returns the response code and text.
func accessRequest(
	t *testing.T, c *testClient, code remoting.RequestCode, body string, fields ...string,
) (remoting.ResponseCode, string) {
	t.Helper()
	r := remoting.NewRequest(code)
	for i := 0; i < len(fields); i += 2 {
		r.Field(fields[i], fields[i+1])
	}
	r.Body = []byte(body)
	response := c.call(signed(r, "admin", "password of admin"))
	return remoting.ResponseCode(response.Code), response.Remark + string(response.Body)
}

// TestUsersOfRocketMQ checks that users created by RocketMQ's tools can authenticate over both protocols, and that
// passwords are never returned.
func TestUsersOfRocketMQ(t *testing.T) {
	n, c, _ := openSigned(t, "admin")
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:admin"}})
	for _, test := range []struct {
		code       remoting.RequestCode
		name, body string
		want       remoting.ResponseCode
		remark     string
	}{
		{remoting.AuthCreateUser, "", `{"password":"p"}`, remoting.InvalidParameter, "name is missing"},
		{remoting.AuthCreateUser, "alice", `{"username":"alice"}`, remoting.NoPermission, "no password"},
		{remoting.AuthUpdateUser, "alice", `{"password":"p"}`, remoting.NoPermission, "does not exist"},
		{remoting.AuthGetUser, "alice", "", remoting.Success, ""},
		{
			remoting.AuthCreateUser, "alice", `{"username":"alice","password":"pencil","userType":"Normal"}`,
			remoting.Success, "",
		},
		{remoting.AuthCreateUser, "alice", `{"password":"pencil"}`, remoting.Success, ""},
		{remoting.AuthCreateUser, "alice", `{"password":"pen"}`, remoting.NoPermission, "exists"},
		{remoting.AuthUpdateUser, "alice", `{"userStatus":"asleep"}`, remoting.NoPermission, "use enable or disable"},
		{remoting.AuthUpdateUser, "alice", `{"userType":"Odd"}`, remoting.NoPermission, "use Super or Normal"},
		{
			remoting.AuthGetUser, "alice", "", remoting.Success,
			`{"username":"alice","userType":"Normal","userStatus":"enable"}`,
		},
		{remoting.AuthUpdateUser, "alice", `{"userType":"super"}`, remoting.Success, ""},
		{
			remoting.AuthListUser, "", "", remoting.Success,
			`[{"username":"admin","userType":"Super","userStatus":"enable"},{"username":"alice","userType":"Super","userStatus":"enable"}]`,
		},
		{remoting.AuthUpdateUser, "alice", `{"userType":"Normal"}`, remoting.Success, ""},
		{
			remoting.AuthGetUser, "alice", "", remoting.Success,
			`{"username":"alice","userType":"Normal","userStatus":"enable"}`,
		},
	} {
		if code, remark := accessRequest(t, c, test.code, test.body, "username", test.name); code != test.want ||
			!strings.Contains(remark, test.remark) || test.remark == "" && remark != "" {
			t.Errorf("%v %s %s: %v %s", test.code, test.name, test.body, code, remark)
		}
	}
	if _, remark := accessRequest(t, c, remoting.AuthListUser, "", "filter", "unknown"); remark != "[]" {
		t.Errorf("no users are listed as %q", remark)
	}
	alice, _ := n.Image().User("alice")
	if c, ok := alice.Credential(scram.SHA256); !ok || !c.Matches("pencil") {
		t.Error("the user cannot authenticate over the Kafka protocol")
	}
	if code, remark := accessRequest(t, c, remoting.AuthDeleteUser, "", "username", "alice"); code != remoting.Success {
		t.Error(code, remark)
	}
	if _, there := n.Image().User("alice"); there {
		t.Error("the user is still there")
	}
}

// TestDisabledUsers checks that a disabled user can neither sign nor authenticate, even with a new password, until
// enabled again.
func TestDisabledUsers(t *testing.T) {
	n, c, _ := openSigned(t, "admin", "alice")
	for _, step := range []struct {
		change, status string
		in             bool
	}{
		{`{"userStatus":"disable"}`, "disable", false},
		{`{"password":"password of alice"}`, "disable", false},
		{`{"userStatus":"enable"}`, "enable", true},
	} {
		if code, remark := accessRequest(t, c, remoting.AuthUpdateUser, step.change, "username",
			"alice"); code != remoting.Success {
			t.Fatal(code, remark)
		}
		if _, shown := accessRequest(t, c, remoting.AuthGetUser, "", "username", "alice"); !strings.Contains(shown,
			`"userStatus":"`+step.status) {
			t.Errorf("after %s the user is %s", step.change, shown)
		}
		response := c.call(signed(remoting.NewRequest(remoting.GetBrokerClusterInfo), "alice", "password of alice"))
		_, logsIn := n.Image().LoginCredential("alice", scram.SHA256)
		if signs := remoting.ResponseCode(response.Code) == remoting.Success; signs != step.in || logsIn != step.in {
			t.Errorf("after %s the user signs: %v, and logs in: %v", step.change, signs, logsIn)
		}
	}
}

// TestACLsOfRocketMQ checks that RocketMQ's tools set and list the same ACLs as Kafka's.
func TestACLsOfRocketMQ(t *testing.T) {
	n, c, _ := openSigned(t, "admin", "alice")
	if code,
		remark := accessRequest(t, c, remoting.AuthGetACL, "", "subject", "User:alice"); code != remoting.SystemError ||
		!strings.Contains(remark, "authorization is disabled") {
		t.Error(code, remark)
	}
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:admin"}})
	set := func(entry string) (remoting.ResponseCode, string) {
		return accessRequest(t, c, remoting.AuthCreateACL,
			`{"subject":"User:alice","policies":[{"entries":[`+entry+`]}]}`,
			"subject", "User:alice")
	}
	product := `{"resource":"Topic:orders","decision":"Allow","actions":["Pub"` + strings.Repeat(`,"Pub"`, 199) +
		`],"sourceIps":["*"` + strings.Repeat(`,"*"`, 199) + `]}`
	if _, remark := set(product); !strings.Contains(remark, "expands to more than") {
		t.Errorf("200 actions for 200 sources: %s", remark)
	}
	for _, entry := range []string{
		`{"resource":"Topic:orders","actions":["Pub","Sub"],"decision":"Allow"}`,
		// replaces the previous entry
		`{"resource":"Topic:orders","actions":["Pub"],"sourceIps":["10.0.0.1","10.1.0.0/16"],"decision":"allow"}`,
		`{"resource":"Group:bill*","actions":["Sub","Get"],"decision":"Allow"}`,
		`{"resource":"Cluster:shop","actions":["Update"],"decision":"Deny"}`,
	} {
		if code, remark := set(entry); code != remoting.Success {
			t.Errorf("%s: %v %s", entry, code, remark)
		}
	}
	want := `{"subject":"User:alice","policies":[{"policyType":"Custom","entries":[` +
		`{"resource":"Topic:orders","actions":["Pub"],"sourceIps":["10.0.0.1"],"decision":"Allow"},` +
		`{"resource":"Topic:orders","actions":["Pub"],"sourceIps":["10.1.0.0/16"],"decision":"Allow"},` +
		`{"resource":"Group:bill*","actions":["Sub","Get"],"sourceIps":[],"decision":"Allow"},` +
		`{"resource":"Cluster:*","actions":["Update"],"sourceIps":[],"decision":"Deny"}]}]}`
	if _, remark := accessRequest(t, c, remoting.AuthGetACL, "", "subject", "User:alice"); remark != want {
		t.Errorf("%s", remark)
	}
	if rules, ok := n.Image().Rules(image.Pattern{Type: image.GroupResource, Match: image.Prefixed,
		Name: "bill"}); !ok || len(rules.Rules) != 3 {
		t.Errorf("Kafka's tools see %+v", rules)
	}
	for entry, remark := range map[string]string{
		`{"resource":"Namespace:a","actions":["Pub"],"decision":"Allow"}`:                                   "invalid resource",
		`{"resource":"Topic:a","actions":["Any"],"decision":"Allow"}`:                                       "unknown action",
		`{"resource":"Topic:a","actions":[],"decision":"Allow"}`:                                            "has no actions",
		`{"resource":"Topic:a","actions":["Pub"],"decision":"Perhaps"}`:                                     "Allow or Deny",
		`{"resource":"Topic:a","actions":["Pub"],"sourceIps":["10.0.0.0/33"],"decision":"Allow"}`:           "invalid source",
		`{"resource":"Topic:a","actions":["Pub"],"decision":"Allow"}]},{"policyType":"Default","entries":[`: "not supported",
		``: "no ACL entries",
	} {
		if code, got := set(entry); code != remoting.NoPermission || !strings.Contains(got, remark) {
			t.Errorf("%s: %v %s", entry, code, got)
		}
	}
	if code, remark := accessRequest(t, c, remoting.AuthDeleteACL, "", "subject", "User:alice", "resource",
		"Group:bill*"); code != remoting.Success {
		t.Error(code, remark)
	}
	var left []remoting.AccessRules
	_, remark := accessRequest(t, c, remoting.AuthListACL, "", "subjectFilter", "ali", "resourceFilter", "")
	must.OK(t, json.Unmarshal([]byte(remark), &left))
	if len(left) != 1 || len(left[0].Policies[0].Entries) != 3 {
		t.Errorf("%+v", left)
	}
}

// TestAccountsOfRocketMQ4 checks that a RocketMQ 4 account maps to a user with ACLs.
func TestAccountsOfRocketMQ4(t *testing.T) {
	n, c, _ := openSigned(t, "admin")
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:admin"}})
	set := func(fields ...string) (remoting.ResponseCode, string) {
		return accessRequest(t, c, remoting.UpdateAndCreateACLConfig, "",
			append([]string{"accessKey", "shop"}, fields...)...)
	}
	for _, test := range []struct {
		fields []string
		remark string
	}{
		{[]string{"topicPerms", "a=PUB"}, "requires a secretKey"},
		{[]string{"secretKey", "12345678", "whiteRemoteAddress", "10.*"}, "cannot replace a signature"},
		{[]string{"secretKey", "12345678", "topicPerms", "a=WRITE"}, "use DENY"},
		{
			[]string{"secretKey", "12345678", "admin", "false", "defaultTopicPerm", "DENY", "defaultGroupPerm", "SUB",
				"topicPerms", "a=PUB|SUB, b=DENY"}, "",
		},
	} {
		if code, remark := set(test.fields...); code == remoting.Success != (test.remark == "") ||
			!strings.Contains(remark, test.remark) {
			t.Errorf("%v: %v %s", test.fields, code, remark)
		}
	}
	may := func(o image.Operation, kind image.ResourceType, name string) bool {
		return n.authorizer.AuthorizeSilently(n.Image(), authorizer.Client{Principal: "User:shop"}, o, kind, name)
	}
	if !may(image.Write, image.TopicResource, "a") || !may(image.Read, image.GroupResource, "any") ||
		may(image.Read, image.TopicResource, "b") || may(image.Read, image.TopicResource, "c") {
		t.Error("the ACLs do not match the account")
	}
	if code, remark := accessRequest(t, c, remoting.GetBrokerClusterACLInfo, ""); code != remoting.Success {
		t.Error(code, remark)
	}
	if code,
		remark := accessRequest(t, c, remoting.DeleteACLConfig, "", "accessKey", "shop"); code != remoting.Success ||
		may(image.Write, image.TopicResource, "a") {
		t.Error(code, remark)
	}
}
