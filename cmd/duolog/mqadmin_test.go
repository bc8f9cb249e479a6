package main

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

func TestMqadminIsTranslated(t *testing.T) {
	now := time.Date(2026, 1, 31, 9, 0, 0, 0, time.Local)
	for _, c := range []struct{ old, want string }{
		{"topicList -n a:9876;b:9876", "topic list --bootstrap=a:9876,b:9876"},
		{"topicStatus --topic=orders -n 10.0.0.1:9876", "topic describe orders --bootstrap=10.0.0.1:9876"},
		{"topicList -n ::1:9876;[::1]:9877", "topic list --bootstrap=[::1]:9876,[::1]:9877"},
		{"sendMessage -t orders -p hello -k k1 -c paid", "produce orders hello --key=k1 --tag=paid"},
		{"queryMsgByOffset -t orders -b broker-0 -i 1 -o 42", "get orders --broker=broker-0 --queue=1 --offset=42"},
		{"queryMsgByKey -t orders -k k1 --maxNum 5", "get orders --key=k1 --limit=5"},
		{"sendMessage -t orders -p hello -b broker-1 -i 0", "produce orders hello --broker=broker-1 --queue=0"},
		{
			"sendMessage -t orders -p hello -b broker-1",
			"usage: mqadmin sendMessage requires option -i when -b is given",
		},
		{"printMsg -t orders -s paid", "tail orders --records=1000 --tag=paid --follow=false"},
		{"consumeMessage -t orders -c 2", "tail orders --records=1000 --records=2 --follow=false"},
		{
			"updateBrokerConfig -c DefaultCluster -k fileReservedTime -v 48",
			"config set fileReservedTime=48 --all-nodes",
		},
		{
			"resetOffsetByTime -g billing -t orders -s now -b h:1 -q 0",
			"usage: mqadmin resetOffsetByTime: option -q is not supported",
		},
		{"queryMsgById -i 7F00 -g billing -d client", "usage: mqadmin queryMsgById: option -d is not supported"},
		{"updateBrokerConfig -b h:1 -k fileReservedTime -v 48", "config set fileReservedTime=48 --bootstrap=h:1"},
		{"consumerProgress", "group list"},
		{"consumerProgress -g billing", "group describe billing"},
		{
			"resetOffsetByTime -g billing -t orders -s -1",
			"group reset billing --topic=orders --to-time=" + itoa(now) + " --stored",
		},
		{
			"resetOffsetByTime -g billing -t orders -s 2026-01-31#09:00:00:000",
			"group reset billing --topic=orders --to-time=" + itoa(now) + " --stored",
		},
		{"deleteTopic -c DefaultCluster", "usage: mqadmin deleteTopic requires option -t"},
		{"resetOffsetByTime -g billing -t orders -s soon", `usage; invalid -s "soon"`},
		{"topiclist", "usage: unsupported mqadmin command topiclist; did you mean topicList?"},
		{"topicList orders", `usage: invalid mqadmin option "orders"`},
	} {
		words := strings.Fields(c.old)
		given, err := parseMqadminOptions(words[1:])
		var line []string
		if err == nil {
			line, err = translate(words[0], given, now)
		}
		got := strings.Join(line, " ")
		if err != nil {
			got = strings.ReplaceAll(err.Error(), "\n", "; ")
		}
		if !strings.HasPrefix(got, c.want) || err == nil && got != c.want {
			t.Errorf("%s: %q, want %q", c.old, got, c.want)
		}
	}
}

// TestTimeZones checks that time zones work without system zoneinfo files, and that an unknown zone is not treated as
// UTC.
func TestTimeZones(t *testing.T) {
	t.Setenv("ZONEINFO", t.TempDir())
	if _, err := time.LoadLocation("Asia/Shanghai"); err != nil {
		t.Error(err)
	}
	for zone, known := range map[string]bool{"": true, "UTC": true, "Asia/Shanghai": true, ":Europe/Berlin": true,
		"Asia/Shangai": false, "CST-8": false} {
		if err := checkZone(zone); (err == nil) != known {
			t.Errorf("%q: %v", zone, err)
		}
	}
}

func itoa(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }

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
