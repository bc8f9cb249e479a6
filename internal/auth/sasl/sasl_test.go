package sasl

import (
	"crypto/hmac"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/testing/must"
)

// testUsers returns users with the given passwords.
func testUsers(t testing.TB, passwords map[string]string) Users {
	t.Helper()
	kept := map[string]scram.Credential{}
	for user, password := range passwords {
		for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
			salted, err := scram.Salted(m, password, []byte("salt of "+user), scram.MinIterations)
			must.OK(t, err)
			kept[m.String()+user] = scram.New(m, []byte("salt of "+user), salted, scram.MinIterations)
		}
	}
	return func(user string, m scram.Mechanism) (scram.Credential, bool) {
		c, ok := kept[m.String()+user]
		return c, ok
	}
}

func TestPlain(t *testing.T) {
	users := testUsers(t, map[string]string{"alice": "pencil", "zoë": "stift"})
	for message, want := range map[string]error{
		"\x00alice\x00pencil":                            nil,
		"alice\x00alice\x00pencil":                       nil,
		"\x00zoë\x00stift":                               nil,
		"\x00alice\x00pencils":                           ErrPassword,
		"\x00bob\x00pencil":                              ErrPassword,
		"bob\x00alice\x00pencil":                         ErrIdentity,
		"\x00alice\x00":                                  ErrMessage,
		"\x00\x00pencil":                                 ErrMessage,
		"alice\x00pencil":                                ErrMessage,
		"\x00alice\x00pencil\x00":                        ErrMessage,
		"\x00" + strings.Repeat("a", 300) + "\x00pencil": ErrMessage,
		"": ErrMessage,
	} {
		x := Begin(Plain, users)
		_, err := x.Next([]byte(message))
		if !errors.Is(err, want) || (x.User() != "") != (want == nil) {
			t.Errorf("%q: %v, and %q is in; want %v", message, err, x.User(), want)
		}
	}
}

// prove builds the final message of a client that knows password.
func prove(t testing.TB, m scram.Mechanism, password, first, response, binding string) string {
	t.Helper()
	return proveAs(t, m, password, first, response, binding, "")
}

// proveAs is like prove but prepends before to the nonce.
func proveAs(t testing.TB, m scram.Mechanism, password, first, response, binding, before string) string {
	t.Helper()
	fields := strings.Split(response, ",")
	salt, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(fields[1], "s="))
	must.OK(t, err)
	iterations, err := strconv.Atoi(strings.TrimPrefix(fields[2], "i="))
	must.OK(t, err)
	salted, err := scram.Salted(m, password, salt, int32(iterations))
	must.OK(t, err)
	sign := func(key []byte, text string) []byte {
		mac := hmac.New(m.Hash(), key)
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	key := sign(salted, "Client Key")
	stored := m.Hash()()
	stored.Write(key)
	withoutProof := "c=" + base64.StdEncoding.EncodeToString([]byte(binding)) + ",r=" + before +
		strings.TrimPrefix(fields[0], "r=")
	for i, b := range sign(stored.Sum(nil), first+","+response+","+withoutProof) {
		key[i] ^= b
	}
	return withoutProof + ",p=" + base64.StdEncoding.EncodeToString(key)
}

func TestScram(t *testing.T) {
	users := testUsers(t, map[string]string{"alice": "pencil", "a=b,c": "pencil"})
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		for _, test := range []struct {
			binding, first, password, user string
			want                           error
		}{
			{"n,,", "n=alice,r=abc", "pencil", "alice", nil},
			{"y,,", "n=alice,r=abc", "pencil", "alice", nil},
			{"n,a=alice,", "n=alice,r=abc,extension=1", "pencil", "alice", nil},
			{"n,,", "n=a=3Db=2Cc,r=abc", "pencil", "a=b,c", nil},
			{"n,,", "n=alice,r=abc", "pencils", "", ErrPassword},
			{"n,,", "n=bob,r=abc", "pencil", "", ErrPassword},
		} {
			x := Begin(m.String(), users)
			response, err := x.Next([]byte(test.binding + test.first))
			must.OK(t, err)
			if !strings.HasPrefix(string(response), "r=abc") || x.User() != "" {
				t.Errorf("%+v: response %s, authenticated user %q", test, response, x.User())
			}
			response, err = x.Next([]byte(prove(t, m, test.password, test.first, string(response), test.binding)))
			if !errors.Is(err, test.want) || x.User() != test.user ||
				(err == nil) != strings.HasPrefix(string(response), "v=") {
				t.Errorf("%+v: %s, %v, and %q is in", test, response, err, x.User())
			}
		}
	}
	for first, want := range map[string]error{
		"p=tls-unique,,n=alice,r=abc": ErrMessage, "n,a=bob,n=alice,r=abc": ErrIdentity,
		"n,x,n=alice,r=abc": ErrMessage,
		"n,,n=alice":        ErrMessage, "n,,n=,r=abc": ErrMessage, "n,,n=a=2c,r=abc": ErrMessage,
		"n,,n=alice,r=":    ErrMessage,
		"n,,r=abc,n=alice": ErrMessage,
		"n,,n=alice,r=a b": ErrMessage, "": ErrMessage,
	} {
		if response, err := Begin(scram.SHA256.String(), users).Next([]byte(first)); !errors.Is(err, want) {
			t.Errorf("%q: response %s, %v", first, response, err)
		}
	}
	for name, change := range map[string]func(string) string{
		"another nonce":   func(last string) string { return strings.Replace(last, ",r=abc", ",r=abd", 1) },
		"another binding": func(last string) string { return strings.Replace(last, "c=biws", "c=eSws", 1) },
		"no proof":        func(last string) string { last, _, _ = strings.Cut(last, ",p="); return last },
		"a short proof":   func(last string) string { last, _, _ = strings.Cut(last, ",p="); return last + ",p=AAAA" },
	} {
		x := Begin(scram.SHA256.String(), users)
		response, err := x.Next([]byte("n,,n=alice,r=abc"))
		must.OK(t, err)
		if _, err := x.Next([]byte(change(prove(t, scram.SHA256, "pencil", "n=alice,r=abc", string(response),
			"n,,")))); !errors.Is(err, ErrMessage) || x.User() != "" {
			t.Errorf("%s: %v, and %q is in", name, err, x.User())
		}
	}
}

// TestScramOfOldLibrdkafka sends the client's part of the nonce twice, with a proof over the message as sent.
func TestScramOfOldLibrdkafka(t *testing.T) {
	x := Begin(scram.SHA256.String(), testUsers(t, map[string]string{"alice": "pencil"}))
	response, err := x.Next([]byte("n,,n=alice,r=abc"))
	must.OK(t, err)
	if _, err := x.Next([]byte(proveAs(t, scram.SHA256, "pencil", "n=alice,r=abc", string(response), "n,,",
		"abc"))); err != nil || x.User() != "alice" {
		t.Errorf("%v, and %q is in", err, x.User())
	}
}

// TestUnknownUserIsIndistinguishable checks that an unknown user gets a stable salt and a response like that of a real
// user.
func TestUnknownUserIsIndistinguishable(t *testing.T) {
	serverFirst := func(user string) string {
		response, err := Begin(scram.SHA256.String(), testUsers(t, nil)).Next([]byte("n,,n=" + user + ",r=abc"))
		must.OK(t, err)
		_, salt, _ := strings.Cut(string(response), ",")
		return salt
	}
	if once, again, other := serverFirst("bob"), serverFirst("bob"), serverFirst("carol"); once != again ||
		once == other || len(once) != len(other) {
		t.Errorf("bob received %s and %s, carol %s", once, again, other)
	}
}

// FuzzLogins checks that no message causes a panic, and that none authenticates without the password.
func FuzzLogins(f *testing.F) {
	f.Add(uint8(0), []byte("\x00alice\x00pencil"), []byte(""))
	f.Add(uint8(1), []byte("n,,n=alice,r=abc"), []byte("c=biws,r=abc,p=AAAA"))
	f.Add(uint8(2), []byte("n,a=alice,n=alice,r=abc,tokenauth=true"), []byte("c=biws,r=abc,x=1,p="))
	f.Add(uint8(3), []byte("n,a=alice,\x01auth=Bearer abc\x01\x01"), []byte("\x01"))
	users := testUsers(f, map[string]string{"alice": fmt.Sprint("not to be guessed ", 1<<40)})
	f.Fuzz(func(t *testing.T, mechanism uint8, first, second []byte) {
		x := BeginOAuth(func(string) (string, time.Time, error) { return "alice", time.Time{}, ErrPassword })
		if name := Mechanisms()[int(mechanism)%len(Mechanisms())]; name != OAuthBearer {
			x = Begin(name, users)
		}
		if _, err := x.Next(first); err == nil {
			_, _ = x.Next(second)
		}
		if x.User() != "" {
			t.Errorf("%q is in by %q and %q", x.User(), first, second)
		}
	})
}
