package conformance

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/protocol/mqtt"
)

// An mqttLibrary is an MQTT client library. Its driver in programs/mqtt holds any number of connections. It reads an
// mqttRequest per line, and prints an mqttEvent for each reply and for each received message.
type mqttLibrary struct {
	name      string
	webSocket bool
	command   func(s *stage) []string
}

var mqttLibraries = []mqttLibrary{
	{name: "hivemq", command: func(s *stage) []string {
		return append([]string{"java"},
			quickStart("-cp", s.runner.programs.mqtt+":"+s.runner.installed.HiveMQ+"/*", "MqttDriver")...)
	}},
	{name: "paho", command: func(s *stage) []string {
		return []string{s.runner.installed.Python, filepath.Join(s.runner.installed.Dir, "programs/mqtt_paho.py")}
	}},
	{name: "mqttjs", command: mqttJS},
	{name: "mqttjs-websocket", webSocket: true, command: mqttJS},
}

func mqttJS(s *stage) []string {
	return []string{"node", filepath.Join(s.runner.installed.Node, "mqtt-driver.js")}
}

// mqttRequest is an operation on the connection of a client id.
type mqttRequest struct {
	Op      string       `json:"op"` // connect, subscribe, unsubscribe, publish or disconnect
	Client  string       `json:"client"`
	Version mqtt.Version `json:"version"`
	Message *mqttMessage `json:"message,omitempty"` // to publish, or the will

	Filter string `json:"filter"`
	QoS    int    `json:"qos"`

	Host       string `json:"host"`
	Port       int    `json:"port"`
	WebSocket  bool   `json:"webSocket"`
	Persistent bool   `json:"persistent"`
	CA         string `json:"ca"` // PEM file; enables TLS
	User       string `json:"user"`
	Password   string `json:"password"`
}

// mqttMessage is an application message. Drivers handle the other version 5 properties only together with User.
type mqttMessage struct {
	Topic         string      `json:"topic"`
	Payload       string      `json:"payload"`
	QoS           int         `json:"qos"`
	Retain        bool        `json:"retain"`
	User          [][2]string `json:"user,omitempty"`
	ContentType   string      `json:"contentType,omitempty"`
	ResponseTopic string      `json:"responseTopic,omitempty"`
	Correlation   string      `json:"correlation,omitempty"`
}

// mqttReply is the outcome of a request.
type mqttReply struct {
	Code    int    // reason code, return code or granted QoS
	Present bool   // session present
	Closed  bool   // the connection closed instead
	Error   string // any other failure
}

type mqttEvent struct {
	Reply   *mqttReply
	Client  string
	Message *mqttMessage
}

// mqttDriver is a running driver. Client names, topic names and filters are relative to the scenario.
type mqttDriver struct {
	*stage
	library mqttLibrary
	version mqtt.Version
	process *companion
	stdin   io.Writer

	read     int // bytes of the output that are parsed
	replies  []mqttReply
	messages map[string][]mqttMessage // not yet taken, by client id
}

func (s *stage) mqttDriver(library mqttLibrary, version mqtt.Version) *mqttDriver {
	line := library.command(s)
	command := exec.Command(line[0], line[1:]...)
	stdin, err := command.StdinPipe()
	s.check(err, "a pipe to %s", library.name)
	return &mqttDriver{
		stage: s, library: library, version: version, process: s.launch(library.name, command), stdin: stdin,
		messages: map[string][]mqttMessage{},
	}
}

// mqttName returns a topic name or filter that is unique to the scenario.
func (s *stage) mqttName(levels string) string { return s.rocketName("mqtt") + "/" + levels }

// awaitOutput parses the driver's output until done returns true.
func (d *mqttDriver) awaitOutput(description string, done func() bool) {
	again, late := time.NewTicker(5*time.Millisecond), time.After(waitTimeout)
	defer again.Stop()
	for {
		output, err := os.ReadFile(d.process.log)
		d.check(err, "read the output of %s", d.library.name)
		for line := range strings.Lines(string(output[d.read:])) {
			if strings.HasSuffix(line, "\n") {
				d.read += len(line)
				d.parse(line)
			}
		}
		if done() {
			return
		}
		select {
		case <-again.C:
		case <-d.process.exited:
			output, _ = os.ReadFile(d.process.log) // used only in the failure message
			d.fatal("waiting for %s: the driver exited:\n%s", description, clip(string(output[d.read:])))
		case <-late:
			d.fatal("waiting for %s: timed out after %v", description, waitTimeout)
		case <-d.ctx.Done():
			d.fatal("waiting for %s: %v", description, d.ctx.Err())
		}
	}
}

func (d *mqttDriver) parse(line string) {
	fmt.Fprintf(&d.transcript, "< %.400s\n", strings.TrimSpace(line))
	var e mqttEvent
	switch err := json.Unmarshal([]byte(line), &e); {
	case err != nil: // a log line of the library
	case e.Reply != nil:
		d.replies = append(d.replies, *e.Reply)
	case e.Message != nil:
		d.messages[e.Client] = append(d.messages[e.Client], *e.Message)
	}
}

// try sends a request and returns its reply.
func (d *mqttDriver) try(r mqttRequest) mqttReply {
	r.Client, r.Version = d.own(r.Client), d.version
	line, err := json.Marshal(r)
	d.check(err, "encode a request")
	fmt.Fprintf(&d.transcript, "> %.400s\n", line)
	_, err = d.stdin.Write(append(line, '\n'))
	d.check(err, "write to %s", d.library.name)
	d.awaitOutput("the reply to "+r.Op, func() bool { return len(d.replies) > 0 })
	reply := d.replies[0]
	d.replies = d.replies[1:]
	return reply
}

// tryConnect connects to the listener for the library's transport. It uses TLS if r has a CA.
func (d *mqttDriver) tryConnect(r mqttRequest) mqttReply {
	at := d.runner.mqtt
	address := map[[2]bool]string{
		{false, false}: at.tcp, {false, true}: at.tls, {true, false}: at.webSocket, {true, true}: at.webSocketTLS,
	}[[2]bool{d.library.webSocket, r.CA != ""}]
	host, port, err := net.SplitHostPort(address)
	number, invalid := strconv.Atoi(port)
	d.check(cmp.Or(err, invalid), "the MQTT address %q", address)
	r.Op = "connect"
	r.Host = host
	r.Port = number
	r.WebSocket = d.library.webSocket
	return d.try(r)
}

// open connects clients with clean sessions.
func (d *mqttDriver) open(clients ...string) {
	for _, client := range clients {
		d.equal("CONNACK of "+client, d.tryConnect(mqttRequest{Client: client}), mqttReply{})
	}
}

func (d *mqttDriver) subscribe(client, filter string, qos int) {
	d.equal("SUBACK of "+filter, d.try(mqttRequest{Op: "subscribe", Client: client, Filter: filter, QoS: qos}),
		mqttReply{Code: qos})
}

func (d *mqttDriver) publish(client string, messages ...mqttMessage) {
	const noSubscribers = 0x10
	for _, m := range messages {
		reply := d.try(mqttRequest{Op: "publish", Client: client, Message: &m})
		if reply != (mqttReply{Code: noSubscribers}) {
			d.equal("outcome of a publish to "+m.Topic, reply, mqttReply{})
		}
	}
}

func (d *mqttDriver) disconnect(client string) { d.try(mqttRequest{Op: "disconnect", Client: client}) }

// take returns the next count messages of a client.
func (d *mqttDriver) take(client string, count int) []mqttMessage {
	id := d.own(client)
	d.awaitOutput(fmt.Sprintf("%d messages for %s", count, client), func() bool { return len(d.messages[id]) >= count })
	got := d.messages[id][:count:count]
	d.messages[id] = d.messages[id][count:]
	return got
}

// receives checks the next messages of a client.
func (d *mqttDriver) receives(description, client string, want ...mqttMessage) {
	d.equal(description, d.take(client, len(want)), want)
}
