package main

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// TestTimeZones checks that time zones work without system zoneinfo files, and that an unknown zone is not treated as
// UTC.
func TestTimeZones(t *testing.T) {
	t.Setenv("ZONEINFO", t.TempDir())
	if _, err := time.LoadLocation("Asia/Shanghai"); err != nil {
		t.Error(err)
	}
	for zone, known := range map[string]bool{"": true, "UTC": true, "Asia/Shanghai": true, ":Europe/Berlin": true,
		"Asia/Shangai": false, "CST-8": false} {
		if err := units.CheckZone(zone); (err == nil) != known {
			t.Errorf("%q: %v", zone, err)
		}
	}
}

// TestMqadminCommands runs every command with mqadmin's syntax.
func TestMqadminCommands(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	for _, line := range []string{
		"updateTopic -t orders -w 2 -r 2", "topicList", "topicStatus -t orders", "topicRoute -t orders", "clusterList",
		"getBrokerConfig",
		"updateBrokerConfig -k fileReservedTime -v 48", "sendMessage -t orders -p hello -k k1 -c paid -i 1",
		"queryMsgByKey -t orders -k k1",
		"queryMsgByOffset -t orders -i 1 -o 0", "printMsg -t orders", "consumeMessage -t orders",
		"resetOffsetByTime -g billing -t orders -s now",
		"consumerProgress -g billing", "consumerStatus -g billing", "consumerConnection -g billing",
		"deleteSubGroup -g billing", "deleteTopic -t orders",
	} {
		words := append([]string{"mqadmin"}, strings.Fields(line)...)
		if code, _, stderr := command(t, append(words, "-n", n.addresses["NAMESRV"])...); code != 0 ||
			!strings.HasPrefix(stderr, "= duolog ") && !strings.HasPrefix(line, "update") {
			t.Errorf("%s: code %d: %s", line, code, stderr)
		}
	}
	t.Setenv("NAMESRV_ADDR", n.addresses["NAMESRV"])
	if code, _, stderr := command(t, "mqadmin", "topicList"); code != 0 ||
		!strings.Contains(stderr, n.addresses["NAMESRV"]) {
		t.Errorf("by NAMESRV_ADDR: code %d: %s", code, stderr)
	}
	if code, _, stderr := command(t, "topicList"); code != 2 || !strings.Contains(stderr, "is duolog topic list") {
		t.Errorf("topicList: code %d, %s", code, stderr)
	}
	if code, stdout, _ := command(t, "mqadmin"); code != 0 || !strings.Contains(stdout, "duolog get <-t> --key=<-k>") {
		t.Errorf("help: code %d, %s", code, stdout)
	}
}

// TestMqadminBrokerCommands checks that a command reaches the broker given by -b, or every broker without -b.
func TestMqadminBrokerCommands(t *testing.T) {
	var mu sync.Mutex
	var received []string
	address := loopback.Serve(t, func(conn net.Conn) { // a node with two brokers; b has no topic
		respondAll(conn, func(r *remoting.Command) *remoting.Command {
			respond, broker := r.Response(remoting.Success, ""), r.Reader().OptionalString("bname")
			switch r.Code {
			case int32(remoting.GetBrokerClusterInfo):
				at := map[int64]string{0: conn.LocalAddr().String()}
				respond.Body = remoting.ClusterInfo{Brokers: []remoting.BrokerData{{Name: "a", Addresses: at},
					{Name: "b", Addresses: at}}}.Encode()
				return respond
			case int32(remoting.GetTopicConfig):
				if broker == "b" {
					return r.Response(remoting.TopicNotExist, "it is not here")
				}
				respond.Body = remoting.EncodeBody(remoting.TopicConfig{
					Name: "orders", Perm: 6, ReadQueues: 3, WriteQueues: 2,
				})
				return respond
			}
			line := fmt.Sprint(remoting.RequestCode(r.Code), " ", broker)
			for _, name := range []string{"topic", "readQueueNums", "writeQueueNums", "perm", "attributes", "groupName",
				"cleanOffset"} {
				if value := r.Reader().OptionalString(name); value != "" {
					line += " " + name + "=" + value
				}
			}
			mu.Lock()
			defer mu.Unlock()
			received = append(received, line)
			return respond
		})
	})
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{
			"updateTopic -t orders -w 4 -r 4 -a +message.type=FIFO -b " + address, 0,
			"UPDATE_AND_CREATE_TOPIC  topic=orders readQueueNums=4 writeQueueNums=4 perm=6 " +
				"attributes=+message.type=FIFO",
		},
		{
			"updateTopic -t orders -w 4 -r 4 -b b", 0,
			"UPDATE_AND_CREATE_TOPIC b topic=orders readQueueNums=4 writeQueueNums=4 perm=6",
		},
		{
			"updateTopic -t orders -c DefaultCluster", 0, "UPDATE_AND_CREATE_TOPIC a topic=orders readQueueNums=8 " +
				"writeQueueNums=8 perm=6; UPDATE_AND_CREATE_TOPIC b topic=orders readQueueNums=8 writeQueueNums=8 " +
				"perm=6",
		},
		{
			"updateTopicPerm -t orders -p 4",
			0, "UPDATE_AND_CREATE_TOPIC a topic=orders readQueueNums=3 writeQueueNums=2 perm=4",
		},
		{"updateTopicPerm -t orders -p 4 -b b", 1, ""},
		{"updateSubGroup -g billing -r 3 -b a", 0, "UPDATE_AND_CREATE_SUBSCRIPTIONGROUP a"},
		{"updateSubGroup -g billing -r three", 2, ""},
		{"deleteSubGroup -g billing -b a", 0, "DELETE_SUBSCRIPTIONGROUP a groupName=billing cleanOffset=false"},
		{"updateTopic -t orders -b c", 1, ""},
		{"updateTopic -b a", 2, ""},
		{"updateTopic -t orders -s true", 2, ""},
	} {
		received = nil
		code, _, stderr := command(t, append(append([]string{"mqadmin"}, strings.Fields(c.line)...), "-n", address)...)
		mu.Lock()
		if got := strings.Join(received, "; "); got != c.want || code != c.code {
			t.Errorf("%s: code %d, received %q, want %q; %s", c.line, code, got, c.want, stderr)
		}
		mu.Unlock()
	}
}

func respondAll(conn net.Conn, respond func(*remoting.Command) *remoting.Command) {
	for {
		r, err := rocketclient.ReadCommand(conn)
		if err != nil {
			return
		}
		a := respond(r)
		head, err := remoting.AppendFrame(nil, a)
		if err != nil {
			return
		}
		_, _ = conn.Write(append(head, a.Body...)) // the client reports a missing response
	}
}
