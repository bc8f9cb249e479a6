package broker

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/peer"
)

func TestJoinComparesSecuritySettings(t *testing.T) {
	all := someNodes(t, 3)
	var logs [3]logtext.Text
	for i := range all {
		all[i].Cluster.Voters, all[i].Logger = all[i].Cluster.Voters[:1], slog.New(slog.NewTextHandler(&logs[i], nil))
		all[i].Security.Permissions = config.AuthorizerOptions{On: true, SuperUsers: "User:admin"}
	}
	first := open(t, all[0])
	if !strings.Contains(logs[0].String(), "the CONTROLLER listener does not authenticate nodes") {
		t.Errorf("no warning about the controller listener: %s", &logs[0])
	}

	weaker := all[1]
	weaker.Security.Permissions = config.AuthorizerOptions{}
	_, err := Open(testContext(t), weaker, nil)
	if !errors.Is(err, peers.ErrWeakerSecurity) || !strings.Contains(err.Error(), "authorizer.class.name is not set") {
		t.Fatalf("a node without an authorizer: %v", err)
	}
	q, _ := first.meta.Image().Quorum()
	if _, admitted := q.Member(2); admitted || !strings.Contains(logs[0].String(), "join rejected") {
		t.Errorf("admitted: %v, log: %s", admitted, &logs[0])
	}
	legacy := peer.New(peer.Config{
		Identity: peer.Identity{Node: 2}, Dial: first.opts.Network.Dial, Logger: slog.New(slog.DiscardHandler),
		Address: func(int32) (string, error) { return all[0].Cluster.Voters[0].Address, nil },
	})
	_, err = legacy.Call(testContext(t), 1, peer.JoinService, false, []byte{4})
	legacy.Close()
	if err == nil || !strings.Contains(err.Error(), "does not report its security settings") {
		t.Errorf("an upgraded cluster and a node that reports no settings: %v", err)
	}

	// The rejected directory can join with the right settings. As a member, it can then roll them back.
	must.OK(t, open(t, all[1]).Close())
	second := open(t, weaker)
	second.peers.WarnIfWeaker(testContext(t))
	if !strings.Contains(logs[1].String(), "weaker than those of all other nodes") {
		t.Errorf("no warning about weaker settings: %s", &logs[1])
	}
	// While settings differ, the weakest member is the reference, although node 1 handles the request.
	all[2].Security.Permissions = weaker.Security.Permissions
	open(t, all[2])
}

func TestWeakerFounderIsRejected(t *testing.T) {
	all := threeNodes(t)
	all[1].Security.Permissions = config.AuthorizerOptions{On: true, SuperUsers: "User:admin"}
	ctx, cancel := context.WithCancel(testContext(t))
	waiting := make(chan error)
	go func() {
		_, err := Open(ctx, all[1], nil)
		waiting <- err
	}()
	if _, err := Open(ctx, all[0], nil); !errors.Is(err, peers.ErrWeakerSecurity) {
		t.Errorf("the weaker founder: %v", err)
	}
	cancel()
	if err := <-waiting; !errors.Is(err, context.Canceled) {
		t.Errorf("the stricter founder: %v", err)
	}
}
