package rocketcompat

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/must"
	"github.com/duolog/duolog/internal/scram"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// access asks as an administrator, and returns what the answer says.
func access(t *testing.T, c *testClient, code remoting.RequestCode, body string, fields ...string) (remoting.ResponseCode, string) {
	t.Helper()
	r := remoting.NewRequest(code)
	for i := 0; i < len(fields); i += 2 {
		r.Field(fields[i], fields[i+1])
	}
	r.Body = []byte(body)
	answer := c.call(signed(r, "admin", "password of admin"))
	return remoting.ResponseCode(answer.Code), answer.Remark + string(answer.Body)
}

// TestUsersOfRocketMQ: users of its tools log in by either protocol, and nobody is told their passwords.
func TestUsersOfRocketMQ(t *testing.T) {
	n, c, _ := openSigned(t, "admin")
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:admin"}})
	for _, test := range []struct {
		code       remoting.RequestCode
		name, body string
		want       remoting.ResponseCode
		says       string
	}{
		{remoting.AuthCreateUser, "", `{"password":"p"}`, remoting.InvalidParameter, "no name"},
		{remoting.AuthCreateUser, "alice", `{"username":"alice"}`, remoting.NoPermission, "no password"},
		{remoting.AuthUpdateUser, "alice", `{"password":"p"}`, remoting.NoPermission, "no user"},
		{remoting.AuthGetUser, "alice", "", remoting.Success, ""},
		{remoting.AuthCreateUser, "alice", `{"username":"alice","password":"pencil","userType":"Normal"}`, remoting.Success, ""},
		{remoting.AuthCreateUser, "alice", `{"password":"pencil"}`, remoting.Success, ""},
		{remoting.AuthCreateUser, "alice", `{"password":"pen"}`, remoting.NoPermission, "exists"},
		{remoting.AuthUpdateUser, "alice", `{"userStatus":"asleep"}`, remoting.NoPermission, "there are enable and disable"},
		{remoting.AuthUpdateUser, "alice", `{"userType":"Odd"}`, remoting.NoPermission, "there are Super and Normal"},
		{remoting.AuthGetUser, "alice", "", remoting.Success, `{"username":"alice","userType":"Normal","userStatus":"enable"}`},
		{remoting.AuthUpdateUser, "alice", `{"userType":"super"}`, remoting.Success, ""},
		{remoting.AuthListUser, "", "", remoting.Success, `[{"username":"admin","userType":"Super","userStatus":"enable"},{"username":"alice","userType":"Super","userStatus":"enable"}]`},
		{remoting.AuthUpdateUser, "alice", `{"userType":"Normal"}`, remoting.Success, ""},
		{remoting.AuthGetUser, "alice", "", remoting.Success, `{"username":"alice","userType":"Normal","userStatus":"enable"}`},
	} {
		if code, says := access(t, c, test.code, test.body, "username", test.name); code != test.want || !strings.Contains(says, test.says) || test.says == "" && says != "" {
			t.Errorf("%v %s %s: %v %s", test.code, test.name, test.body, code, says)
		}
	}
	if _, says := access(t, c, remoting.AuthListUser, "", "filter", "nobody"); says != "[]" {
		t.Errorf("no users are listed as %q", says)
	}
	alice, _ := n.Image().User("alice")
	if c, ok := alice.Credential(scram.SHA256); !ok || !c.Matches("pencil") {
		t.Error("the user can't log in by Kafka's protocol")
	}
	if code, says := access(t, c, remoting.AuthDeleteUser, "", "username", "alice"); code != remoting.Success {
		t.Error(code, says)
	}
	if _, there := n.Image().User("alice"); there {
		t.Error("the user is still there")
	}
}

// TestDisabledUsers: they can neither sign nor log in, also with a new password, until they are enabled again.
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
		if code, says := access(t, c, remoting.AuthUpdateUser, step.change, "username", "alice"); code != remoting.Success {
			t.Fatal(code, says)
		}
		if _, shown := access(t, c, remoting.AuthGetUser, "", "username", "alice"); !strings.Contains(shown, `"userStatus":"`+step.status) {
			t.Errorf("after %s the user is %s", step.change, shown)
		}
		answer := c.call(signed(remoting.NewRequest(remoting.GetBrokerClusterInfo), "alice", "password of alice"))
		_, logsIn := n.Image().LoginCredential("alice", scram.SHA256)
		if signs := remoting.ResponseCode(answer.Code) == remoting.Success; signs != step.in || logsIn != step.in {
			t.Errorf("after %s the user signs: %v, and logs in: %v", step.change, signs, logsIn)
		}
	}
}

// TestRulesOfRocketMQ: its tools set and show the rules that Kafka's do.
func TestRulesOfRocketMQ(t *testing.T) {
	n, c, _ := openSigned(t, "admin", "alice")
	if code, says := access(t, c, remoting.AuthGetACL, "", "subject", "User:alice"); code != remoting.SystemError || !strings.Contains(says, "permissions are off") {
		t.Error(code, says)
	}
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:admin"}})
	set := func(entry string) (remoting.ResponseCode, string) {
		return access(t, c, remoting.AuthCreateACL, `{"subject":"User:alice","policies":[{"entries":[`+entry+`]}]}`, "subject", "User:alice")
	}
	for _, entry := range []string{
		`{"resource":"Topic:orders","actions":["Pub","Sub"],"decision":"Allow"}`,
		`{"resource":"Topic:orders","actions":["Pub"],"sourceIps":["10.0.0.1","10.1.0.0/16"],"decision":"allow"}`, // in place of the one before
		`{"resource":"Group:bill*","actions":["Sub","Get"],"decision":"Allow"}`,
		`{"resource":"Cluster:shop","actions":["Update"],"decision":"Deny"}`,
	} {
		if code, says := set(entry); code != remoting.Success {
			t.Errorf("%s: %v %s", entry, code, says)
		}
	}
	want := `{"subject":"User:alice","policies":[{"policyType":"Custom","entries":[` +
		`{"resource":"Topic:orders","actions":["Pub"],"sourceIps":["10.0.0.1"],"decision":"Allow"},` +
		`{"resource":"Topic:orders","actions":["Pub"],"sourceIps":["10.1.0.0/16"],"decision":"Allow"},` +
		`{"resource":"Group:bill*","actions":["Sub","Get"],"sourceIps":[],"decision":"Allow"},` +
		`{"resource":"Cluster:*","actions":["Update"],"sourceIps":[],"decision":"Deny"}]}]}`
	if _, says := access(t, c, remoting.AuthGetACL, "", "subject", "User:alice"); says != want {
		t.Errorf("%s", says)
	}
	if rules, ok := n.Image().Rules(image.Pattern{Type: image.GroupResource, Match: image.Prefixed, Name: "bill"}); !ok || len(rules.Rules) != 3 {
		t.Errorf("Kafka's tools see %+v", rules)
	}
	for entry, says := range map[string]string{
		`{"resource":"Namespace:a","actions":["Pub"],"decision":"Allow"}`:                                   "no resource",
		`{"resource":"Topic:a","actions":["Any"],"decision":"Allow"}`:                                       "no action",
		`{"resource":"Topic:a","actions":[],"decision":"Allow"}`:                                            "names no action",
		`{"resource":"Topic:a","actions":["Pub"],"decision":"Perhaps"}`:                                     "Allow and Deny",
		`{"resource":"Topic:a","actions":["Pub"],"sourceIps":["10.0.0.0/33"],"decision":"Allow"}`:           "no address",
		`{"resource":"Topic:a","actions":["Pub"],"decision":"Allow"}]},{"policyType":"Default","entries":[`: "not served",
		``: "no entry",
	} {
		if code, got := set(entry); code != remoting.NoPermission || !strings.Contains(got, says) {
			t.Errorf("%s: %v %s", entry, code, got)
		}
	}
	if code, says := access(t, c, remoting.AuthDeleteACL, "", "subject", "User:alice", "resource", "Group:bill*"); code != remoting.Success {
		t.Error(code, says)
	}
	var left []remoting.AccessRules
	_, says := access(t, c, remoting.AuthListACL, "", "subjectFilter", "ali", "resourceFilter", "")
	must.OK(t, json.Unmarshal([]byte(says), &left))
	if len(left) != 1 || len(left[0].Policies[0].Entries) != 3 {
		t.Errorf("%+v", left)
	}
}

// TestAccountsOfRocketMQ4: an account of its tools is a user with rules.
func TestAccountsOfRocketMQ4(t *testing.T) {
	n, c, _ := openSigned(t, "admin")
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:admin"}})
	set := func(fields ...string) (remoting.ResponseCode, string) {
		return access(t, c, remoting.UpdateAndCreateACLConfig, "", append([]string{"accessKey", "shop"}, fields...)...)
	}
	for _, test := range []struct {
		fields []string
		says   string
	}{
		{[]string{"topicPerms", "a=PUB"}, "needs a secretKey"},
		{[]string{"secretKey", "12345678", "whiteRemoteAddress", "10.*"}, "can't take the place"},
		{[]string{"secretKey", "12345678", "topicPerms", "a=WRITE"}, "there are DENY"},
		{[]string{"secretKey", "12345678", "admin", "false", "defaultTopicPerm", "DENY", "defaultGroupPerm", "SUB", "topicPerms", "a=PUB|SUB, b=DENY"}, ""},
	} {
		if code, says := set(test.fields...); code == remoting.Success != (test.says == "") || !strings.Contains(says, test.says) {
			t.Errorf("%v: %v %s", test.fields, code, says)
		}
	}
	may := func(o image.Operation, kind image.ResourceType, name string) bool {
		return n.authorizer.Sees(n.Image(), authorizer.Client{Principal: "User:shop"}, o, kind, name)
	}
	if !may(image.Write, image.TopicResource, "a") || !may(image.Read, image.GroupResource, "any") || may(image.Read, image.TopicResource, "b") || may(image.Read, image.TopicResource, "c") {
		t.Error("the rules are not what the account has")
	}
	if code, says := access(t, c, remoting.GetBrokerClusterACLInfo, ""); code != remoting.Success {
		t.Error(code, says)
	}
	if code, says := access(t, c, remoting.DeleteACLConfig, "", "accessKey", "shop"); code != remoting.Success || may(image.Write, image.TopicResource, "a") {
		t.Error(code, says)
	}
}
