package rocketcompat

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/auth/passwords"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/admin"
	"github.com/duolog/duolog/service/route"
)

// openSigned opens a node whose users' passwords are their names reversed. Signatures are required on the broker port
// and optional on the name server port.
func openSigned(t *testing.T, users ...string) (n *testNode, broker, nameServer *testClient) {
	t.Helper()
	n = openNode(t, vfs.NewMemory(), nil)
	keys, err := passwords.Read([]byte("the key of the tests"))
	must.OK(t, err)
	n.service.Guard.Passwords = keys
	for _, name := range users {
		r := remoting.NewRequest(remoting.AuthCreateUser).Field("username", name)
		r.Body = []byte(`{"username":"` + name + `","password":"password of ` + name + `"}`)
		wantCode(t, admin.CreateUser(t.Context(), metadataFront{n.front.node}.request(route.Endpoint{}, r)),
			remoting.Success)
	}
	n.service.Guard.MustSign = func(listener string) bool { return listener == "ROCKETMQ" }
	return n, dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.nameServer(), remoting.EncodingBinary)
}

func signed(r *remoting.Command, user, secret string) *remoting.Command {
	r.Sign(user, secret)
	return r
}

// TestSignatures checks that ACLs apply to the signing user, and that a signature is valid only for the request that it
// was computed for.
func TestSignatures(t *testing.T) {
	n, broker, nameServer := openSigned(t, "alice", "bob")
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:alice"}})
	newRequest := func() *remoting.Command {
		return remoting.NewRequest(remoting.GetBrokerClusterInfo).Field("b", "2").Field("a", "1")
	}
	changed := signed(newRequest(), "alice", "password of alice")
	changed.Body = []byte("more")
	old := newRequest()
	old.Version = lastVIPVersion
	old.Sign("alice", "password of alice")
	for _, test := range []struct {
		name    string
		request *remoting.Command
		remark  string // "" for success
	}{
		{"a super user", signed(newRequest(), "alice", "password of alice"), ""},
		{"fields that are added after the signature by old clients", old.Field("_UNIQUE_KEY_QUERY", "true"), ""},
		{"user without ACLs", signed(newRequest(), "bob", "password of bob"), "User:bob is not authorized"},
		{"another secret", signed(newRequest(), "alice", "password of bob"), "signature verification failed"},
		{"nobody", signed(newRequest(), "carol", "password of carol"), "signature verification failed"},
		{"no secret", signed(newRequest(), "alice", ""), "signature verification failed"},
		{"another body", changed, "signature verification failed"},
		{
			"another field", signed(newRequest(), "alice", "password of alice").Field("c", "3"),
			"signature verification failed",
		},
		{"no signature", newRequest().Field(remoting.AccessKeyField, "alice"), "signature verification failed"},
		{"nothing", newRequest(), "not signed"},
	} {
		response := broker.call(test.request)
		if code := remoting.ResponseCode(response.Code); code == remoting.Success != (test.remark == "") ||
			code != remoting.Success && code != remoting.NoPermission ||
			!strings.Contains(response.Remark, test.remark) {
			t.Errorf("%s: %v %s", test.name, code, response.Remark)
		}
	}
	// Where signatures are optional, an invalid signature leaves the client anonymous, and a valid one authenticates
	// it.
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:ANONYMOUS"}})
	wantCode(t, nameServer.call(signed(newRequest(), "alice", "guessed")), remoting.Success)
	wantCode(t, nameServer.call(signed(newRequest(), "alice", "password of alice")), remoting.NoPermission)
}

// TestNoCodeIsServedUnsigned checks that where signatures are required, no unsigned request reaches its handler.
func TestNoCodeIsServedUnsigned(t *testing.T) {
	_, broker, _ := openSigned(t)
	for code := range table {
		if response := broker.call(genericRequest(code)); !strings.Contains(response.Remark, "not signed") &&
			code != remoting.ReleasePort {
			t.Errorf("%v: %v %s", code, codeOf(response), response.Remark)
		}
	}
}
