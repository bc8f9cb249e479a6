package differential

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// A grpcProbe is a sequence of raw calls on a topic and a group of its own.
type grpcProbe struct {
	name        string
	messageType string // of the topic; "" is NORMAL
	permission  string // of the topic; "" is read and write
	group       string // group settings, as members of a JSON object
	run         func(s *grpcSession)
}

// grpcParallel is the number of probes that run at once. The proxy holds an empty receive for at least 5 s.
const grpcParallel = 8

// runGRPC starts a duolog node and compares its responses to gRPC calls with those of Apache RocketMQ's proxy, which it
// starts unless apache has its addresses.
func runGRPC(ctx context.Context, apache grpcServer, binary, cache, dir, only string, all bool) (err error) {
	if apache.address == "" {
		home, failed := clients.Install(ctx, clients.Servers, cache, os.Stdout)
		if failed != nil {
			return failed
		}
		rocketmq, failed := peers.StartRocketMQ(ctx, home, dir, 0)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, rocketmq.Stop()) }()
		// The broker gives up on a transaction after 15 checks, one per second. By default the proxy registers its
		// producers only every 20 s.
		proxy, failed := peers.StartProxy(ctx, home, dir, rocketmq, `"transactionHeartbeatPeriodSecond":1`)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, proxy.Stop()) }()
		apache = grpcServer{proxy.Address, rocketmq.NameServer.Address}
	}
	ours, err := node.Start(ctx, node.Options{Binary: binary, DataDir: dir + "/node",
		Args: []string{"--rocketmq-transaction-timeout-ms=3000", "--rocketmq-transaction-check-interval-ms=1000"}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ours.Stop()) }()
	findings, pairs, err := compareGRPC(ctx, apache, grpcServer{ours.GRPC, ours.NameServer}, only)
	return errors.Join(err, report(GRPCDifferences, findings, pairs, all, only != ""))
}

// compareGRPC runs the probes whose names match only on both servers. It returns the differences, the number of
// response pairs compared, and the error of the first probe that could not run.
func compareGRPC(ctx context.Context, apache, duolog grpcServer, only string) (all []*Finding, pairs int, err error) {
	chosen, err := regexp.Compile(only)
	if err != nil {
		return nil, 0, err
	}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(grpcParallel)
	run := time.Now().Unix() // a running proxy has the topics of earlier runs
	for i, p := range grpcProbes() {
		if !chosen.MatchString(p.name) {
			continue
		}
		g.Go(func() error {
			id := fmt.Sprint(run, "-", i)
			theirs, failed := apache.run(ctx, id, p)
			if failed != nil {
				return fmt.Errorf("%s: Apache RocketMQ: %w", p.name, failed)
			}
			ours, failed := duolog.run(ctx, id, p)
			if failed != nil {
				return fmt.Errorf("%s: duolog: %w", p.name, failed)
			}
			mu.Lock()
			defer mu.Unlock()
			// The first step with different statuses ends the comparison, because later steps depend on it.
			for step := range min(len(theirs), len(ours)) {
				pairs++
				all = append(all, compareResponses(p.name, theirs[step], ours[step])...)
				if theirs[step].fields[statusCode] != ours[step].fields[statusCode] {
					break
				}
			}
			return nil
		})
	}
	err = g.Wait()
	slices.SortStableFunc(all, func(a, b *Finding) int { return cmp.Compare(a.Probe, b.Probe) })
	return all, pairs, err
}

// grpcResponse is the flattened response to one call.
type grpcResponse struct {
	call   string
	fields flat
}

const statusCode = "status.code"

// compareResponses returns the fields that differ. Unless both calls succeeded, it compares only the status.
func compareResponses(probe string, theirs, ours grpcResponse) (found []*Finding) {
	paths := flat{statusCode: ""}
	if theirs.fields[statusCode] == "OK" && ours.fields[statusCode] == "OK" {
		maps.Copy(paths, theirs.fields)
		maps.Copy(paths, ours.fields)
	}
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		f := &Finding{API: theirs.call, Probe: probe, Path: path, Theirs: or(theirs.fields[path], "absent"),
			Ours: or(ours.fields[path], "absent")}
		if f.Theirs != f.Ours {
			f.Known = firstMatch(GRPCDifferences, f)
			found = append(found, f)
		}
	}
	return found
}

// volatileGRPC matches the fields that differ between any two servers or runs. They are compared only for presence.
var volatileGRPC = regexp.MustCompile(`(status\.message|_handle|transaction_id|store_timestamp|store_host|` +
	`delivery_timestamp|broker\.name|\.port|invisible_duration|\[TIMER_ROLL_LABEL\])$`)

// addMessage adds the populated fields of a protobuf message. Fields that are newer than the generated package appear
// under their numbers.
func (f flat) addMessage(prefix string, message proto.Message) {
	m := message.ProtoReflect()
	for field, value := range m.Range {
		path := prefix + string(field.Name())
		switch {
		case field.IsList():
			for i := range value.List().Len() {
				f.addValue(fmt.Sprintf("%s[%d]", path, i), field, value.List().Get(i))
			}
		case field.IsMap():
			for key, element := range value.Map().Range {
				f.addValue(fmt.Sprintf("%s[%s]", path, key), field.MapValue(), element)
			}
		default:
			f.addValue(path, field, value)
		}
	}
	for rest := m.GetUnknown(); len(rest) > 0; {
		number, _, size := protowire.ConsumeField(rest) // the decoder has validated it
		f[fmt.Sprint(prefix, number)], rest = fmt.Sprintf("%x", rest[:size]), rest[size:]
	}
}

func (f flat) addValue(path string, field protoreflect.FieldDescriptor, value protoreflect.Value) {
	const longest = 80
	switch kind := field.Kind(); {
	case volatileGRPC.MatchString(path):
		f[path] = "present"
	case kind == protoreflect.MessageKind:
		f.addMessage(path+".", value.Message().Interface())
	case kind == protoreflect.EnumKind && field.Enum().Values().ByNumber(value.Enum()) != nil:
		f[path] = string(field.Enum().Values().ByNumber(value.Enum()).Name())
	case kind == protoreflect.StringKind || kind == protoreflect.BytesKind:
		f[path] = fmt.Sprintf("%q", value.Interface())
		if len(f[path]) > longest {
			f[path] = fmt.Sprintf("%s… (%d)", f[path][:longest], len(f[path]))
		}
	default:
		f[path] = value.String()
	}
}
