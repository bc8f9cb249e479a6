package rocketcompat

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/must"
	"github.com/duolog/duolog/internal/passwords"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/protocol/remoting"
)

// openSigned opens a node with users whose passwords are their names backwards. Clients of its broker port have to sign, those of the name server may.
func openSigned(t *testing.T, users ...string) (n *testNode, broker, nameServer *testClient) {
	t.Helper()
	n = openNode(t, vfs.NewMemory(), nil)
	keys, err := passwords.Read([]byte("the key of the tests"))
	must.OK(t, err)
	n.front.passwords, n.front.mustSign = keys, func(listener string) bool { return listener == "ROCKETMQ" }
	for _, name := range users {
		must.OK(t, n.front.setPassword(t.Context(), name, "password of "+name))
	}
	return n, dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.nameServer(), remoting.EncodingBinary)
}

func signed(r *remoting.Command, user, secret string) *remoting.Command {
	r.Sign(user, secret)
	return r
}

// TestSignatures: who has signed is who the rules are about, and a signature holds for what it was made for alone.
func TestSignatures(t *testing.T) {
	n, broker, nameServer := openSigned(t, "alice", "bob")
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:alice"}})
	ask := func() *remoting.Command {
		return remoting.NewRequest(remoting.GetBrokerClusterInfo).Field("b", "2").Field("a", "1")
	}
	changed := signed(ask(), "alice", "password of alice")
	changed.Body = []byte("more")
	old := ask()
	old.Version = lastVIPVersion
	old.Sign("alice", "password of alice")
	for _, test := range []struct {
		name    string
		request *remoting.Command
		says    string // "" for success
	}{
		{"a super user", signed(ask(), "alice", "password of alice"), ""},
		{"fields that are added after the signature by old clients", old.Field("_UNIQUE_KEY_QUERY", "true"), ""},
		{"somebody without rules", signed(ask(), "bob", "password of bob"), "User:bob may not"},
		{"another secret", signed(ask(), "alice", "password of bob"), "does not fit"},
		{"nobody", signed(ask(), "carol", "password of carol"), "does not fit"},
		{"no secret", signed(ask(), "alice", ""), "does not fit"},
		{"another body", changed, "does not fit"},
		{"another field", signed(ask(), "alice", "password of alice").Field("c", "3"), "does not fit"},
		{"no signature", ask().Field(remoting.AccessKeyField, "alice"), "does not fit"},
		{"nothing", ask(), "not signed"},
	} {
		answer := broker.call(test.request)
		if code := remoting.ResponseCode(answer.Code); code == remoting.Success != (test.says == "") || code != remoting.Success && code != remoting.NoPermission ||
			!strings.Contains(answer.Remark, test.says) {
			t.Errorf("%s: %v %s", test.name, code, answer.Remark)
		}
	}
	// Where nobody has to sign, a signature that does not fit makes nobody of its client, and one that does says who it is.
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:ANONYMOUS"}})
	wantCode(t, nameServer.call(signed(ask(), "alice", "guessed")), remoting.Success)
	wantCode(t, nameServer.call(signed(ask(), "alice", "password of alice")), remoting.NoPermission)
}

// TestNoCodeIsServedUnsigned: where clients have to sign, no request without a signature reaches its handler.
func TestNoCodeIsServedUnsigned(t *testing.T) {
	_, broker, _ := openSigned(t)
	for code := range table {
		if answer := broker.call(askAbout(code)); !strings.Contains(answer.Remark, "not signed") && code != remoting.GiveUpPort {
			t.Errorf("%v: %v %s", code, codeOf(answer), answer.Remark)
		}
	}
}
