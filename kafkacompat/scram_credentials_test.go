package kafkacompat

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
)

// Credentials set by franz-go's admin client authenticate the user and are never returned.
func TestAdminClientManagesCredentials(t *testing.T) {
	d := openNode(t, setup{})
	admin := kadm.NewClient(franz(t, d))
	set := func(user string, m kadm.ScramMechanism, password string) {
		t.Helper()
		altered, err := admin.AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: user, Mechanism: m, Iterations: 4096, Password: password}})
		must.OK(t, err)
		must.OK(t, altered.Error())
	}
	set("alice", kadm.ScramSha256, "pencil")
	set("alice", kadm.ScramSha512, "crayon")
	set("bob", kadm.ScramSha512, "brush")
	alice, ok := d.node.Image().User("alice")
	if !ok || len(alice.Credentials) != 2 {
		t.Fatalf("%+v", alice)
	}
	for m, password := range map[scram.Mechanism]string{scram.SHA256: "pencil", scram.SHA512: "crayon"} {
		if c, ok := alice.Credential(m); !ok || !c.Matches(password) || c.Matches("brush") {
			t.Errorf("%v does not fit its password", m)
		}
	}
	all, err := admin.DescribeUserSCRAMs(t.Context())
	must.OK(t, err)
	if len(all) != 2 || len(all["alice"].CredInfos) != 2 ||
		all["bob"].CredInfos[0].String() != "SCRAM-SHA-512=iterations=4096" {
		t.Errorf("%+v", all)
	}
	if _, err = admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "bob", Mechanism: kadm.ScramSha512}},
		nil); err != nil {
		t.Error(err)
	}
	if gone, err := admin.DescribeUserSCRAMs(t.Context(), "bob"); err != nil ||
		!errors.Is(gone["bob"].Err, kerr.ResourceNotFound) {
		t.Errorf("%+v, %v", gone, err)
	}
}

// Invalid changes get Apache Kafka's error codes (ScramControlManager, ScramImage) and leave the user unchanged.
func TestInvalidCredentialsAreRejected(t *testing.T) {
	d := openNode(t, setup{})
	d.node.decide(&controller.AlterUsers{
		Changes: []controller.CredentialChange{
			{User: "alice", Credential: scram.New(scram.SHA256, []byte("s"), []byte("p"), 4096)},
		},
	})
	c := d.dial(t)
	type (
		remove = kmsg.AlterUserSCRAMCredentialsRequestDeletion
		upsert = kmsg.AlterUserSCRAMCredentialsRequestUpsertion
	)
	for name, tc := range map[string]struct {
		removals []remove
		upserts  []upsert
		code     Code
		text     string
	}{
		"no name": {
			nil, []upsert{{Mechanism: 1, Iterations: 4096}}, unacceptableCredential, "1 to 255 bytes",
		},
		"an unknown mechanism": {
			nil, []upsert{{Name: "alice", Mechanism: -3, Iterations: 4096}}, unsupportedSASLMechanism, "SCRAM-SHA-256",
		},
		"too few iterations": {
			nil, []upsert{{Name: "alice", Mechanism: 1, Iterations: 4095}}, unacceptableCredential,
			"from 4096 to 16384",
		},
		"too many iterations": {
			nil, []upsert{{Name: "alice", Mechanism: 1, Iterations: 16385}}, unacceptableCredential,
			"from 4096 to 16384",
		},
		"one that goes and is not": {
			[]remove{{Name: "alice", Mechanism: 2}}, nil, resourceNotFound, "no credential for SCRAM-SHA-512",
		},
		"a user twice": {
			nil, []upsert{{Name: "alice", Mechanism: 1, Iterations: 4096},
				{Name: "alice", Mechanism: 2, Iterations: 4096}}, duplicateResource, "2 times",
		},
		"user deleted and upserted": {
			[]remove{{Name: "alice", Mechanism: 1}}, []upsert{{Name: "alice", Mechanism: 1, Iterations: 4096}},
			duplicateResource, "2 times",
		},
		"an unknown mechanism to drop": {
			[]remove{{Name: "alice", Mechanism: 7}}, nil, unsupportedSASLMechanism, "mechanism 7",
		},
	} {
		t.Run(name, func(t *testing.T) {
			before := d.node.Image()
			results := roundTrip(t, c, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: tc.removals,
				Upsertions: tc.upserts}, 0, kmsg.NewPtrAlterUserSCRAMCredentialsResponse()).Results
			if len(results) != 1 || results[0].ErrorCode != tc.code ||
				!strings.Contains(deref(results[0].ErrorMessage), tc.text) {
				t.Errorf("%+v %s", results, deref(results[0].ErrorMessage))
			}
			if d.node.Image().Hash() != before.Hash() {
				t.Error("something has changed")
			}
		})
	}
	results := roundTrip(t, c, &kmsg.DescribeUserSCRAMCredentialsRequest{
		Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "alice"}, {Name: "bob"}, {Name: "alice"}},
	},
		0, kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()).Results
	if len(results) != 2 || results[0].ErrorCode != duplicateResource || results[1].ErrorCode != resourceNotFound {
		t.Errorf("%+v", results)
	}
}

// Users cannot be created until all nodes support them.
func TestUsersWaitForAllNodes(t *testing.T) {
	if err := controller.Allowed(newOldTestNode(t, 1, 4).Image(), uint8(controller.KindAlterUsers),
		1); codeOf(err) != unsupportedVersion {
		t.Errorf("%v", err)
	}
}
