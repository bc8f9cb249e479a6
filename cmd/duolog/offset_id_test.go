package main

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

var (
	shownOffsetID = regexp.MustCompile(`"offsetMsgId": ?"(\w+)"`)
	shownText     = regexp.MustCompile(`text-of-\d`)
)

// textsIn returns the distinct message bodies in the output of a command or request.
func textsIn(output string) string {
	return fmt.Sprint(slices.Compact(slices.Sorted(slices.Values(shownText.FindAllString(output, -1)))))
}

// Three shards have their first records at the same position. Every id finds its own message on every surface, or, once
// its partition has moved, none.
func TestOffsetIDFindsItsMessage(t *testing.T) {
	for name, listeners := range map[string]string{
		"with RocketMQ listeners": freePorts,
		"Kafka only":              "PLAINTEXT://127.0.0.1:0,HTTP://127.0.0.1:0",
	} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, "--data-dir", t.TempDir(), "--listeners", listeners, "--shards-per-node", "3")
			messages := "http://" + n.addresses["HTTP"] + "/api/v1/topics/t/messages"
			var tools []cliRunner
			for _, listener := range []string{"PLAINTEXT", "ROCKETMQ", "NAMESRV"} {
				if address, ok := n.addresses[listener]; ok {
					tools = append(tools, cliRunner{t, address})
				}
			}
			v := tools[0]
			v.ok("topic", "create", "t", "--partitions", "3")
			for p := range 3 {
				v.ok("produce", "t", fmt.Sprint("text-of-", p), "--partition", fmt.Sprint(p))
			}
			idsOf := func(partition int) []string {
				shown := get(t, fmt.Sprint(messages, "/", partition, "/0"))
				for _, tool := range tools {
					shown += tool.ok("get", "t", "--partition", fmt.Sprint(partition), "--offset", "0", "-o", "json")
				}
				var ids []string
				for _, match := range shownOffsetID.FindAllStringSubmatch(shown, -1) {
					ids = append(ids, match[1])
				}
				if len(ids) != 1+len(tools) {
					t.Fatalf("the ids of partition %d are %v", partition, ids)
				}
				return slices.Compact(slices.Sorted(slices.Values(ids)))
			}
			check := func(partition int) {
				for _, id := range idsOf(partition) {
					found := map[string]string{"the console": get(t, messages+"?id="+id)}
					for i, tool := range tools {
						found[fmt.Sprint("get ", i)] = tool.ok("get", "--id", id)
						found[fmt.Sprint("trace ", i)] = tool.ok("trace", id, "-o", "json")
					}
					if len(tools) > 1 {
						found["mqadmin"] = viewAtHost(t, id)
					}
					for surface, output := range found {
						if got := textsIn(output); got != fmt.Sprintf("[text-of-%d]", partition) {
							t.Errorf("id %s of partition %d finds %s in %s", id, partition, got, surface)
						}
					}
				}
			}
			for p := range 3 {
				check(p)
			}

			old := idsOf(1)[0]
			_, position, err := rocketfmt.ParseOffsetMessageID(old)
			must.OK(t, err)
			kafkaPort := rocketfmt.OffsetMessageID(netip.MustParseAddrPort(n.addresses["PLAINTEXT"]), position)
			v.fails(1, "does not identify a broker", "get", "--id", kafkaPort)

			target := regexp.MustCompile(`broker-\d`).FindString(v.ok("partition", "list", "t")) // of partition 0
			v.ok("partition", "move", "t", "1", "--shard", target)
			v.fails(1, "not found", "get", "--id", old)
			if got := textsIn(get(t, messages+"?id="+old)); got != "[]" {
				t.Errorf("after the move, the old id finds %s", got)
			}
			check(1)
		})
	}
}

// viewAtHost looks an id up as RocketMQ's tools do: it sends the position to the address in the id.
func viewAtHost(t *testing.T, id string) string {
	host, position, err := rocketfmt.ParseOffsetMessageID(id)
	must.OK(t, err)
	c, err := rocketclient.Dial(t.Context(), host.String())
	must.OK(t, err)
	defer func() { _ = c.Close() }()
	response, err := c.Call(t.Context(), remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", position))
	must.OK(t, err)
	return string(response.Body)
}
