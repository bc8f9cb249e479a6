package rocketcompat

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
)

// A priority overrides the client's choice of queue, unless the message is also delayed, ordered or transactional. A
// message for a lite topic is rejected.
func TestPriority(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 3)
	c := dial(t, n.broker(), remoting.EncodingBinary)
	for _, tt := range []struct {
		properties string
		queue      int64
	}{
		{"KEYS\x01k\x02", 1},
		{"_SYS_MSG_PRIORITY_\x010\x02", 0},
		{"_SYS_MSG_PRIORITY_\x012\x02", 2},
		{"_SYS_MSG_PRIORITY_\x012147483647\x02", 2},
		{"_SYS_MSG_PRIORITY_\x01-1\x02", 1},
		{"_SYS_MSG_PRIORITY_\x01high\x02", 1},
		{"_SYS_MSG_PRIORITY_\x012\x02__SHARDINGKEY\x01k\x02", 1},
		{"_SYS_MSG_PRIORITY_\x012\x02DELAY\x011\x02", 1},
		{"_SYS_MSG_PRIORITY_\x012\x02TRAN_MSG\x01true\x02", 1},
		{"__LITE_TOPIC\x01\x02", 1},
	} {
		response := c.call(sendV2("T", 1, "x", tt.properties))
		wantCode(t, response, remoting.Success)
		if got := number(t, response, "queueId"); got != tt.queue {
			t.Errorf("%q goes to queue %d, want %d", tt.properties, got, tt.queue)
		}
	}
	response := c.call(sendV2("T", 1, "x", "__LITE_TOPIC\x01chat-7\x02"))
	wantCode(t, response, remoting.MessageIllegal)
	if !strings.Contains(response.Remark,
		`"chat-7": lite topics are not supported: use an ordinary topic, and a tag in place of the lite topic's name`) {
		t.Errorf("the client received %q", response.Remark)
	}
}

func TestPopByPriority(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", "T").
		Field("readQueueNums", "4").Field("writeQueueNums", "4").
		Field("attributes", "+message.type=PRIORITY")), remoting.Success)
	for _, priority := range strings.Fields("1 3 0 2 3 1") {
		wantCode(t, c.call(sendV2("T", 0, priority, "_SYS_MSG_PRIORITY_\x01"+priority+"\x02")), remoting.Success)
	}
	got := ""
	for range 6 {
		for _, m := range popAll(t, c, popRequest("g", "T", with("maxMsgNums", "1"))) {
			got += string(m.Body)
		}
	}
	if got != "332110" {
		t.Errorf("the priorities come as %s", got)
	}
}
