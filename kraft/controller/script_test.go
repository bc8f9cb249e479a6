package controller

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/image"
)

// TestScripts runs testdata/*.txt. A command's arguments are on its line. Topic commands take one topic per input
// line: its name, then key=value pairs. Keys with a dot are configs. The output shows the records in dump format, and
// the command's result. Each command is also encoded, decoded and decided again.
//
//	bootstrap  id=NAME shards=N replicas=1,2,3 slots=N
//	register   node=N inc=N prev=N dir=N [cluster=NAME] [rack=NAME] [role=N]   one listener per line: NAME PROTOCOL HOST PORT
//	found      voters=N,N,N
//	admit      node=N dir=N
//	vote       node=N on=BOOL
//	fence      node=N inc=N on=BOOL
//	shard      name=NAME uid=N replicas=N,N,N
//	leader     shard=N node=N term=N
//	slots      N=SHARD …
//	create     by=kafka|rocketmq|broker [validate] [queues=DEFAULT] [max=BYTES]
//	delete, grow [validate], alter [validate] [replace] [max=BYTES], alter-group, alter-settings [replace]
//	alter-users                                            one credential per line: USER mechanism=N [iterations=N] [salt=BYTES] [remove] [signs]
//	create-acls, delete-acls                               one per line: PERMISSION PRINCIPAL OPERATION TYPE:MATCH:NAME HOST, - for any in filters
//	producer-ids node=N inc=N
//	move       shard=N version=N replicas=N,N,N [optional]
//	drain      node=N [cancel] [factor=N]
//	unpin
//	raise      level=N
//	image                                                  the whole image
//	look       NAME …                                      a topic's name in each protocol
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, (&scriptRun{img: new(image.Image)}).run)
	})
}

// scriptRun is the state of a running script.
type scriptRun struct {
	t   *testing.T
	img *image.Image
	now int64
}

func (s *scriptRun) run(t *testing.T, d *datadriven.TestData) string {
	s.t = t
	if output, ok := s.moveScript(d); ok {
		return output
	}
	switch d.Cmd {
	case "image":
		var b strings.Builder
		for r := range s.img.Records() {
			fmt.Fprintln(&b, image.Describe(r))
		}
		return b.String()
	case "look":
		return s.look(d)
	default:
		return s.decide(s.command(d))
	}
}

// decide runs a command and applies its records.
func (s *scriptRun) decide(cmd Command) string {
	s.now += 1000
	kind, version, data := EncodeCommand(cmd)
	decoded, err := DecodeCommand(kind, version, data)
	if err != nil {
		s.t.Fatalf("decode: %v", err)
	}
	records, result := Decide(s.img, decoded, s.now)
	again, _ := Decide(s.img, cmd, s.now)
	if !slices.EqualFunc(records, again, sameRecord) {
		s.t.Fatalf("the decoded command gives other records")
	}
	next, err := s.img.Apply(records...)
	if err != nil {
		s.t.Fatalf("apply: %v", err)
	}
	s.img = next
	var b strings.Builder
	for _, r := range records {
		line := image.Describe(r)
		if len(line) > 400 {
			line = line[:400] + "…"
		}
		fmt.Fprintln(&b, "+", line)
	}
	b.WriteString(formatResult(result))
	return b.String()
}

func sameRecord(a, b image.Record) bool { return image.Describe(a) == image.Describe(b) }

func formatResult(result any) string {
	var b strings.Builder
	switch r := result.(type) {
	case nil:
		b.WriteString("ok\n")
	case error:
		b.WriteString(formatRejection(r))
	case *CreateTopicsResult:
		for _, t := range r.Topics {
			if t.Err != nil {
				b.WriteString(formatRejection(t.Err))
				continue
			}
			fmt.Fprintf(&b, "%s: queues=%d replicas=%d id=%s alias=%q configs=%v\n", t.Name, t.Queues, t.Replicas,
				short(t.ID), t.Alias, t.Configs)
		}
	case *DeleteTopicsResult:
		for _, t := range r.Topics {
			if t.Err != nil {
				b.WriteString(formatRejection(t.Err))
				continue
			}
			fmt.Fprintf(&b, "%s: id=%s\n", t.Name, short(t.ID))
		}
	case *GrowTopicsResult:
		b.WriteString(outcomes(r.Topics))
	case *AlterConfigsResult:
		b.WriteString(outcomes(r.Outcomes))
	case *DeleteACLsResult:
		for _, f := range r.Filters {
			if f.Err != nil {
				b.WriteString(formatRejection(f.Err))
				continue
			}
			fmt.Fprintf(&b, "deleted %d\n", len(f.ACLs))
			for _, a := range f.ACLs {
				fmt.Fprintln(&b, " ", a)
			}
		}
	case *MovePartitionsResult:
		for _, err := range r.Errs {
			b.WriteString(formatResult(err))
		}
	case *AdvanceMoveResult:
		fmt.Fprintln(&b, cmp.Or(r.Waiting, "ok"))
	case *CreateShardResult:
		fmt.Fprintf(&b, "shard %d\n", r.ID)
	case *ProducerIDs:
		fmt.Fprintf(&b, "first=%d count=%d\n", r.First, r.Count)
	default:
		fmt.Fprintf(&b, "%T\n", r)
	}
	return b.String()
}

func outcomes(list []Outcome) string {
	var b strings.Builder
	for _, o := range list {
		if o.Err != nil {
			b.WriteString(formatRejection(o.Err))
			continue
		}
		fmt.Fprintf(&b, "%s: ok\n", o.Name)
	}
	return b.String()
}

// formatRejection prints the message and the sentinel.
func formatRejection(err error) string {
	cause := errors.Unwrap(err)
	if cause == nil {
		return fmt.Sprintf("error: %v\n", err)
	}
	return fmt.Sprintf("error: %s [%v]\n", err, cause)
}

func short(id image.UUID) string { return strconv.Itoa(int(id[15])) }

// number returns an id derived from n.
func number(n int) image.UUID { return image.UUID{0: byte(n), 1: byte(n >> 8), 15: byte(n)} }

func (s *scriptRun) look(d *datadriven.TestData) string {
	var b strings.Builder
	for _, arg := range d.CmdArgs {
		topic, ok := s.img.Resolve(arg.Key)
		if !ok {
			fmt.Fprintln(&b, UnknownTopic(arg.Key, func() (string, bool) {
				return s.img.Nearest(arg.Key, func(*image.Topic) bool { return true })
			}))
			continue
		}
		kafka, inKafka := topic.KafkaName()
		rocket, inRocket := topic.RocketMQName()
		fmt.Fprintf(&b, "%s: kafka=%q,%v rocketmq=%q,%v\n", arg.Key, kafka, inKafka, rocket, inRocket)
	}
	return b.String()
}

func (s *scriptRun) command(d *datadriven.TestData) Command {
	arg := func(key, otherwise string) string {
		if a, ok := d.Arg(key); ok {
			return strings.Join(a.Vals, ",")
		}
		return otherwise
	}
	num := func(key string, otherwise int) int { return s.num(arg(key, strconv.Itoa(otherwise))) }
	node := image.NodeID(num("node", 1))
	switch d.Cmd {
	case "bootstrap":
		cmd := &Bootstrap{
			ClusterID: arg("id", "c1"), FeatureLevel: int32(num("level", FeatureLevel)), Slots: int32(num("slots", 2)),
		}
		for i := range num("shards", 1) {
			cmd.Shards = append(cmd.Shards, NewShard{UID: number(100 + i), Replicas: s.nodes(arg("replicas", "1"))})
		}
		return cmd
	case "register":
		cmd := &RegisterNode{
			ClusterID: arg("cluster", "c1"), Node: node,
			Incarnation: number(num("inc", 1)), Previous: number(num("prev", 0)), Directory: number(num("dir", 1)),
			Rack: arg("rack", ""), Role: image.Role(num("role", 0)),
		}
		for line := range strings.Lines(d.Input) {
			f := strings.Fields(strings.ReplaceAll(line, "NONE", `\`))
			cmd.Listeners = append(cmd.Listeners, image.Listener{
				Name: f[0], Protocol: f[1], Host: strings.Trim(f[2], `\`), Port: s.num(f[3]),
			})
		}
		return cmd
	case "found":
		cmd := &FoundQuorum{}
		for i, node := range s.nodes(arg("voters", "1")) {
			cmd.Members = append(cmd.Members,
				image.Member{Replica: uint64(i + 1), Node: node, Directory: number(int(node)), Voter: true})
		}
		return cmd
	case "admit":
		return &AdmitNode{Node: node, Directory: number(num("dir", 1))}
	case "vote":
		return &SetVoter{Node: node, Voter: arg("on", "true") == "true"}
	case "fence":
		return &FenceNode{Node: node, Incarnation: number(num("inc", 1)), Fenced: arg("on", "true") == "true"}
	case "shard":
		return &CreateShard{
			Shard: NewShard{
				UID: number(num("uid", 200)), Name: arg("name", ""), Replicas: s.nodes(arg("replicas", "1")),
			},
		}
	case "place":
		return &PlaceReplicas{Shard: image.ShardID(num("shard", 0)), Nodes: s.nodes(arg("replicas", ""))}
	case "move":
		return &MoveReplicas{
			Shard: image.ShardID(num("shard", 0)), Version: uint64(num("version", 1)),
			Nodes:    s.nodes(arg("replicas", "")),
			Optional: d.HasArg("optional"),
		}
	case "drain":
		return &DrainNode{Node: node, Cancel: d.HasArg("cancel"), ReplicationFactor: num("factor", 3)}
	case "unpin":
		return &UnpinShards{}
	case "settle":
		return &SettleReplicas{Shard: image.ShardID(num("shard", 0)), Version: uint64(num("version", 1))}
	case "renew":
		return &RenewReplica{Shard: image.ShardID(num("shard", 0)), Node: node, Replica: uint64(num("replica", 1))}
	case "remove-node":
		return &RemoveNode{Node: node}
	case "leader":
		return &ReportLeader{Shard: image.ShardID(num("shard", 0)), Node: node, Term: int64(num("term", 1))}
	case "in-sync":
		cmd := &ReportInSync{Shard: image.ShardID(num("shard", 0)), Node: node, Term: int64(num("term", 1))}
		for _, id := range s.nodes(arg("behind", "")) {
			cmd.Behind = append(cmd.Behind, uint64(id))
		}
		return cmd
	case "slots":
		cmd := &AssignSlots{}
		for _, a := range d.CmdArgs {
			cmd.Slots = append(cmd.Slots,
				image.Slot{Number: int32(s.num(a.Key)), Shard: image.ShardID(s.num(a.Vals[0]))})
		}
		return cmd
	case "alter-users":
		cmd := &AlterUsers{}
		for _, l := range s.topicLines(d.Input) {
			m := scram.Mechanism(l.num(s, "mechanism", 1))
			change := CredentialChange{
				User: l.name, Remove: l.has("remove"), Credential: scram.Credential{Mechanism: m},
			}
			if !change.Remove && m.Hash() != nil {
				change.Credential = scram.New(m, make([]byte, l.num(s, "salt", 24)), []byte("salted"),
					int32(l.num(s, "iterations", 4096)))
			}
			cmd.Changes = append(cmd.Changes, change)
			if l.has("signs") {
				cmd.Passwords = append(cmd.Passwords, EncryptedPassword{l.name, "sealed"})
			}
		}
		return cmd
	case "create-acls":
		cmd := &CreateACLs{}
		for line := range strings.Lines(d.Input) {
			f := s.filter(line)
			cmd.ACLs = append(cmd.ACLs, image.ACL{
				Pattern: image.Pattern{Type: f.Type, Match: f.Match, Name: *f.Name},
				Rule: image.Rule{
					Principal: *f.Principal, Host: *f.Host, Operation: f.Operation, Permission: f.Permission,
				},
			})
		}
		return cmd
	case "delete-acls":
		cmd := &DeleteACLs{}
		for line := range strings.Lines(d.Input) {
			cmd.Filters = append(cmd.Filters, s.filter(line))
		}
		return cmd
	case "raise":
		return &RaiseLevel{Level: int32(num("level", FeatureLevel))}
	case "producer-ids":
		return &AllocateProducerIDs{Node: node, Incarnation: number(num("inc", 1))}
	default:
		return s.topicCommand(d, arg, num)
	}
}

// filter parses an ACL or an ACL filter.
func (s *scriptRun) filter(line string) ACLFilter {
	text := func(word string) *string {
		if word == "-" {
			return nil
		}
		word = strings.ReplaceAll(word, "NONE", "")
		return &word
	}
	f := strings.Fields(line)
	of := strings.SplitN(f[3], ":", 3)
	number := func(word string, names ...string) uint8 { return uint8(slices.Index(names, word)) }
	operation, _ := image.ParseOperation(f[2])
	if f[2] == "-" {
		operation = image.AnyOperation
	}
	kind, _ := image.ParseResourceType(of[0])
	if of[0] == "-" {
		kind = image.AnyResource
	}
	return ACLFilter{
		Type: kind, Match: image.PatternType(number(of[1], "?", "-", "match", "literal", "prefixed")),
		Name: text(of[2]), Principal: text(f[1]), Host: text(f[4]),
		Operation: operation, Permission: image.Permission(number(f[0], "?", "-", "deny", "allow")),
	}
}

func (s *scriptRun) topicCommand(
	d *datadriven.TestData, arg func(string, string) string, num func(string, int) int,
) Command {
	validate, defaults := d.HasArg("validate"),
		Defaults{Queues: int32(num("queues", 1)), MaxMessageBytes: int32(num("max", 0))}
	lines := s.topicLines(d.Input)
	switch d.Cmd {
	case "create":
		cmd := &CreateTopics{Defaults: defaults, ValidateOnly: validate}
		cmd.Origin = map[string]image.Origin{"kafka": image.ByKafka, "rocketmq": image.ByRocketMQ,
			"broker": image.ByBroker}[arg("by", "kafka")]
		for i, l := range lines {
			cmd.Topics = append(cmd.Topics, NewTopic{
				Name: l.name, ID: number(l.num(s, "id", int(s.now/100)+i+1)), Queues: int32(l.num(s, "queues", -1)),
				Replicas: int16(l.num(s, "rf", -1)), Assigned: l.has("assigned"), Assignments: l.assignments(s, 0),
				Internal: l.has("internal"), Configs: l.configs(),
				Broker: arg("on", ""),
			})
		}
		return cmd
	case "delete":
		cmd := &DeleteTopics{Broker: arg("on", "")}
		for _, l := range lines {
			ref := TopicRef{Name: l.name}
			if l.has("id") {
				ref = TopicRef{ID: number(l.num(s, "id", 0))}
			}
			cmd.Topics = append(cmd.Topics, ref)
		}
		return cmd
	case "grow":
		cmd := &GrowTopics{ValidateOnly: validate}
		for _, l := range lines {
			g := Growth{
				Name: l.name, Queues: int32(l.num(s, "queues", 0)), Assigned: l.has("assigned"), Broker: arg("on", ""),
			}
			if t, ok := s.img.Topic(l.name); ok {
				g.Assignments = l.assignments(s, len(t.Queues))
			}
			cmd.Topics = append(cmd.Topics, g)
		}
		return cmd
	case "alter", "alter-group", "alter-settings":
		var changes []ConfigChange
		for _, l := range lines {
			changes = append(changes,
				ConfigChange{Name: l.name, Replace: d.HasArg("replace"), Ops: l.ops(), Broker: arg("on", "")})
		}
		if d.Cmd == "alter" {
			return &AlterTopicConfigs{Topics: changes, Defaults: defaults, ValidateOnly: validate}
		}
		if d.Cmd == "alter-settings" {
			return &AlterNodeSettings{Nodes: changes}
		}
		return &AlterGroupConfigs{Groups: changes, ValidateOnly: validate}
	default:
		s.t.Fatalf("unknown command %q", d.Cmd)
		return nil
	}
}

// topicLine is a name and its words, in order.
type topicLine struct {
	name  string
	words []string
}

func (s *scriptRun) topicLines(input string) (lines []topicLine) {
	for line := range strings.Lines(input) {
		f := strings.Fields(line)
		name := f[0]
		if unquoted, err := strconv.Unquote(name); err == nil {
			name = unquoted
		}
		if stem, times, ok := strings.Cut(name, "*"); ok { // a*249 is 249 times "a"
			name = strings.Repeat(stem, s.num(times))
		}
		lines = append(lines, topicLine{name, f[1:]})
	}
	return lines
}

func (l topicLine) has(key string) bool {
	return slices.ContainsFunc(l.words, func(w string) bool { return w == key || strings.HasPrefix(w, key+"=") })
}

func (l topicLine) num(s *scriptRun, key string, otherwise int) int {
	for _, w := range l.words {
		if v, ok := strings.CutPrefix(w, key+"="); ok {
			return s.num(v)
		}
	}
	return otherwise
}

// assignments parses assign=1,2/2,1, which lists each partition's nodes in order, or assign=1:1,2/0:2,1 with explicit
// partition numbers.
func (l topicLine) assignments(s *scriptRun, first int) (list []Assignment) {
	for _, w := range l.words {
		text, ok := strings.CutPrefix(w, "assign=")
		if !ok {
			continue
		}
		for i, part := range strings.Split(text, "/") {
			a := Assignment{Partition: int32(first + i)}
			if number, nodes, ok := strings.Cut(part, ":"); ok {
				a.Partition, part = int32(s.num(number)), nodes
			}
			if part != "" {
				a.Replicas = s.nodes(part)
			}
			list = append(list, a)
		}
	}
	return list
}

// configs returns the words whose key contains a dot. The value NULL means nil.
func (l topicLine) configs() (configs []Config) {
	for _, w := range l.words {
		name, value, _ := strings.Cut(w, "=")
		if strings.Contains(name, ".") {
			configs = append(configs, Config{Name: name, Value: optional(value)})
		}
	}
	return configs
}

// ops parses name=value, name+=value, name-=value and name! (delete).
func (l topicLine) ops() (ops []ConfigOp) {
	for _, w := range l.words {
		if name, ok := strings.CutSuffix(w, "!"); ok {
			ops = append(ops, ConfigOp{Name: name, Op: OpDelete})
			continue
		}
		name, value, _ := strings.Cut(w, "=")
		op := ConfigOp{Name: name, Op: OpSet, Value: optional(value)}
		if n, ok := strings.CutSuffix(name, "+"); ok {
			op.Name, op.Op = n, OpAppend
		} else if n, ok := strings.CutSuffix(name, "-"); ok {
			op.Name, op.Op = n, OpSubtract
		}
		ops = append(ops, op)
	}
	return ops
}

func optional(value string) *string {
	if value == "NULL" {
		return nil
	}
	return &value
}

func (s *scriptRun) nodes(list string) (nodes []image.NodeID) {
	if list == "" {
		return nil
	}
	for n := range strings.SplitSeq(list, ",") {
		nodes = append(nodes, image.NodeID(s.num(n)))
	}
	return nodes
}

func (s *scriptRun) num(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		s.t.Fatalf("%q is no number", text)
	}
	return n
}
