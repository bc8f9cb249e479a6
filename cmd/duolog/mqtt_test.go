package main

import (
	"bufio"
	"encoding/json"
	"net"
	"strings"
	"testing"

	"github.com/duolog/duolog/cmd/duolog/doctor"
	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mqtt"
)

func TestMQTTCommands(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--log-disk-high-watermark", "100",
		"--listeners", freePorts+",MQTT://127.0.0.1:0,MQTT_WS://127.0.0.1:0,SASL_MQTT://127.0.0.1:0")
	v := cliRunner{t, n.addresses["MQTT"]}
	conn, err := net.Dial("tcp", v.bootstrap)
	must.OK(t, err)
	defer func() { _ = conn.Close() }()
	in := bufio.NewReader(conn)
	for _, p := range []mqtt.Packet{
		&mqtt.Connect{Version: mqtt.V5, ClientID: "door\x1b-1", Will: &mqtt.Publish{Topic: "doors/status"}},
		&mqtt.Subscribe{ID: 1, Subscriptions: []mqtt.Subscription{{Filter: "commands/#", QoS: 1}}},
		&mqtt.Publish{Topic: "doors/1", Payload: []byte("open"), QoS: 1, Retain: true, ID: 2},
		&mqtt.Publish{Topic: "doors/2", Payload: []byte{0xff, 0}, QoS: 1, Retain: true, ID: 3},
	} {
		_, err := conn.Write(mqtt.Append(nil, mqtt.V5, p))
		must.OK(t, err)
		_, err = mqtt.Read(in, mqtt.V5, 1<<10)
		must.OK(t, err)
	}
	for _, c := range []struct{ command, want string }{
		{"session list door", `"door\x1b-1"   connected`},
		{"session describe door\x1b-1", "commands/#   1"},
		{"session describe door\x1b-1 -o json", `"willTopic": "doors/status"`},
		{"retained list --limit 1", "open\nthe list stops at --limit 1"},
		{"retained list doors/+ --after doors/1", "(binary)"},
		{"retained get doors/2", "\xff\x00"},
		{"retained delete doors/2", `deleted the retained message of "doors/2"`},
		{"session unsubscribe door\x1b-1 commands/#", "unsubscribed"},
		{"session delete door\x1b-1", "deleted the session"},
	} {
		if got := v.ok(strings.Fields("mqtt " + c.command)...); !strings.Contains(got, c.want) {
			t.Errorf("mqtt %q printed %q, want %q", c.command, got, c.want)
		}
	}
	v.fails(1, "has no retained message", "mqtt", "retained", "get", "doors/2")
	v.fails(1, "has no MQTT session", "mqtt", "session", "describe", "unknown")
	v.fails(2, "is not a topic name", "mqtt", "retained", "get", "doors/#")
	v.fails(2, "--limit is 0", "mqtt", "session", "list", "--limit", "0")

	found := findings(t, 0, "--bootstrap", n.addresses["PLAINTEXT"])
	for listener, want := range map[string]string{
		"MQTT": "accepts an MQTT session", "MQTT_WS": "accepts an MQTT session", "SASL_MQTT": "requires authentication",
	} {
		if f := found["node 1, listener "+listener]; f.Verdict != doctor.OK || !strings.Contains(f.Message, want) {
			t.Errorf("doctor on %s: %+v", listener, f)
		}
	}

	for workloadFlags, want := range map[string]int64{
		"pairs --records 60 --qos 2 --persistent --topics 9 --wildcards": 60,
		"pairs --records 60 --mqtt-version 3.1.1":                        60,
		"fanout --records 20":                                            60, "fanin --records 60 --members 2": 60, "idle --time 1ms": 3,
	} {
		var result workload.Result
		name, flags, _ := strings.Cut(workloadFlags, " ")
		args := strings.Fields("bench " + name + " --time 5m --clients 3 -p mqtt -o json " + flags)
		must.OK(t, json.Unmarshal([]byte(v.ok(args...)), &result))
		if result.Records != want {
			t.Errorf("bench %s counts %d, want %d", workloadFlags, result.Records, want)
		}
	}
}
