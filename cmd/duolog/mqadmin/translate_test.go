package mqadmin

import (
	"strconv"
	"strings"
	"testing"
	"time"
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
		given, err := ParseOptions(words[1:])
		var line []string
		if err == nil {
			line, err = Translate(words[0], given, now)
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

func itoa(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }
