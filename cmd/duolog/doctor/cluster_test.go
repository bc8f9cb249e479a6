package doctor

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/testing/must"
)

func TestDoctorDistinguishesNodeStates(t *testing.T) {
	const allActive = "ok metadata quorum: 3 of 3 voters active, led by node 1"
	down := []string{"warning cluster: start node 3: ", "warning metadata quorum: 2 of 3 voters active, led by node 1"}
	for name, c := range map[string]struct {
		third      admin.QuorumNode
		fenced     bool
		inSync     []int32
		leaderless bool
		metrics    string   // of the third node
		want       []string // prefixes of the findings
	}{
		"healthy": {third: admin.QuorumNode{Active: true}, inSync: []int32{1, 2, 3}, want: []string{allActive}},
		"down":    {fenced: true, inSync: []int32{1, 2}, want: down},
		"starting": {third: admin.QuorumNode{Active: true}, fenced: true, inSync: []int32{1, 2},
			want: []string{"warning node 3: starting or shutting down", allActive}},
		"rejoining": {third: admin.QuorumNode{Active: true, Rejoining: true}, inSync: []int32{1, 2}, want: []string{
			"warning node 3: rejoining with a new data directory; copying",
			"warning metadata quorum: 2 of 3 voters active, node 3 rejoining, led by node 1",
		}},
		"stopped while rejoining": {third: admin.QuorumNode{Rejoining: true}, inSync: []int32{1, 2}, want: down},
		"copying replicas": {third: admin.QuorumNode{Active: true}, inSync: []int32{1, 2},
			want: []string{"warning node 3, replicas: 1 partition out of sync; copying", allActive}},
		"hung disk": {third: admin.QuorumNode{Active: true}, inSync: []int32{1, 2},
			metrics: `duolog_node_unfit{cause="fenced",dir="",peer=""} 0` + "\n" +
				`duolog_node_unfit{cause="disk_hung",dir="/d",peer=""} 1` + "\n",
			want: []string{"wrong node 3: running, but unfit to lead: the disk of log directory /d is", allActive}},
		"cut off from the quorum's leader": {fenced: true, inSync: []int32{1, 2},
			metrics: `duolog_node_unfit{cause="fenced",dir="",peer=""} 1`,
			want:    []string{"wrong node 3: running, but unfit to lead: it is fenced", down[1]}},
		"broken link": {third: admin.QuorumNode{Active: true}, inSync: []int32{1, 2, 3},
			metrics: `duolog_node_unfit{cause="broken_link",dir="",peer="2"} 1`,
			want:    []string{"wrong node 3: running, but unfit to lead: it cannot reach node 2", allActive}},
		"no leader": {inSync: []int32{1, 2}, leaderless: true,
			want: []string{"wrong cluster: start node 3: ", "wrong metadata quorum: 2 of 3 voters active, no leader"}},
	} {
		t.Run(name, func(t *testing.T) {
			c.third.ID = 3
			voters := []admin.QuorumNode{{ID: 1, Active: true}, {ID: 2, Active: true}, c.third}
			d, now := &doctor{}, clusterState{quorum: admin.Quorum{Leader: 1, Voters: voters}}
			d.unfit = map[int32][]stats.Problem{3: problemsIn(c.metrics)}
			if c.leaderless {
				now.quorum.Leader, now.leaderless = -1, errors.New("no leader")
			}
			partition := admin.Partition{Leader: 1, Replicas: []int32{1, 2, 3}, InSync: c.inSync}
			nodes := []admin.Node{{ID: 1}, {ID: 2}, {ID: 3, Hidden: c.fenced}}
			d.classifyNodes(&now, nodes, []admin.Topic{{Partitions: []admin.Partition{partition}}})
			d.checkQuorum(now)
			if len(d.findings) != len(c.want) {
				t.Fatalf("findings are %+v, want %q", d.findings, c.want)
			}
			for i, f := range d.findings {
				if got := fmt.Sprintf("%s %s: %s", f.Verdict, f.Check, f.Message); !strings.HasPrefix(got, c.want[i]) {
					t.Errorf("finding is %q, want %q", got, c.want[i])
				}
			}
		})
	}
}

func TestDoctorReportsPeerAtConnectionLimit(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, listener.Close()) })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_ = conn.Close() // nothing was written
		}
	}()
	full := admin.Broker{ID: 2, Address: listener.Addr().String()}
	d := &doctor{}
	if d.visit(t.Context(), nil, admin.Members{Brokers: []admin.Broker{{ID: 1}, full}}, full) {
		t.Error("the node counts as responding")
	}
	if got := fmt.Sprint(d.findings); len(d.findings) != 1 || !strings.Contains(got, "connection limit") {
		t.Errorf("findings: %s", got)
	}
}
