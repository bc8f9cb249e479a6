package mqadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/strictjson"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// brokerCommands are the mqadmin commands that address individual brokers: the one given by -b, or all. duolog's own
// commands act on the whole cluster, so these are sent as mqadmin sends them.
var brokerCommands = map[string]struct {
	needs string // letters of the required options
	takes string // letters of the optional options
	done  string // success message per broker
	order func(ctx context.Context, call brokerCaller, given Options) (*remoting.Command, error)
}{
	"updateTopic":     {"t", "rwpoa", "create topic to %s success.", setTopic},
	"updateTopicPerm": {"tp", "", "update topic perm in %s success.", setPerm},
	"updateSubGroup":  {"g", "smdoqrpiwa", "create subscription group to %s success.", setGroup},
	"deleteSubGroup":  {"g", "r", "delete subscription group from %s success.", dropGroup},
}

// brokerCaller sends a request to the target broker.
type brokerCaller func(r *remoting.Command) (*remoting.Command, error)

// Options holds mqadmin's options by letter.
type Options map[string]string

// only rejects every option that is not in letters, except -n.
func (o Options) only(command, letters string) error {
	for _, letter := range slices.Sorted(maps.Keys(o)) {
		if letter != "n" && !strings.Contains(letters, letter) {
			return fmt.Errorf(
				"%w: mqadmin %s: option -%s is not supported; Apache RocketMQ's own mqadmin also works with duolog",
				admin.ErrUsage, command, letter)
		}
	}
	return nil
}

// intValue parses an integer option.
func (o Options) intValue(letter string, fallback int64) (int64, error) {
	text, ok := o[letter]
	if !ok {
		return fallback, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%w: -%s is %q, not a number", admin.ErrUsage, letter, text)
	}
	return n, nil
}

// boolValue parses a boolean option.
func (o Options) boolValue(letter string, fallback bool) (bool, error) {
	text, ok := o[letter]
	if !ok {
		return fallback, nil
	}
	yes, err := strconv.ParseBool(text)
	if err != nil {
		return false, fmt.Errorf("%w: -%s is %q, must be true or false", admin.ErrUsage, letter, text)
	}
	return yes, nil
}

// IsBrokerCommand reports whether a command is sent to brokers individually. deleteSubGroup without -b is instead
// translated, and deletes the whole group with its offsets.
func IsBrokerCommand(name string, given Options) bool {
	_, order := brokerCommands[name]
	_, translated := mqadminCommands[name]
	return order && (!translated || given["b"] != "")
}

// RunBrokerCommand sends a command to one broker or to all.
func RunBrokerCommand(cmd *cobra.Command, name string, given Options) error {
	command := brokerCommands[name]
	for letter := range strings.SplitSeq(command.needs, "") {
		if given[letter] == "" {
			return fmt.Errorf("%w: mqadmin %s requires option -%s", admin.ErrUsage, name, letter)
		}
	}
	if err := given.only(name, command.needs+command.takes+"bc"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), cli.Timeout)
	defer cancel()
	env := cli.Env{}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	one := given["b"]
	env.AddFlags(flags)
	address := given["n"]
	if strings.Contains(one, ":") {
		address = one
	}
	if address != "" {
		_ = flags.Set("bootstrap", address) // any text is valid
	}
	if err := cli.ResolveConnection(ctx, flags); err != nil {
		return err
	}
	c, err := env.ConnectRocketMQ(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // all responses have been read
	send := func(target string, call brokerCaller) error {
		r, err := command.order(ctx, call, given)
		if err == nil {
			_, err = call(r)
		}
		if err == nil {
			_, err = fmt.Fprintf(cmd.OutOrStdout(), command.done+"\n", target)
		}
		return err
	}
	if strings.Contains(one, ":") {
		return send(one, func(r *remoting.Command) (*remoting.Command, error) { return c.Call(ctx, r) })
	}
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return err
	}
	sent, lacking := false, error(nil)
	for _, b := range brokers {
		if one != "" && b.Name != one {
			continue
		}
		switch err := send(b.Name, func(r *remoting.Command) (*remoting.Command, error) {
			return c.CallBroker(ctx, b, r)
		}); {
		case err == nil:
			sent = true
		case one == "" && lacksTopic(err): // other brokers may have the topic
			lacking = err
		case errors.Is(err, admin.ErrUsage):
			return err
		default:
			return fmt.Errorf("broker %s: %w", b.Name, err)
		}
	}
	switch {
	case !sent && lacking != nil:
		return lacking
	case !sent:
		return fmt.Errorf("broker %q not found; see duolog mqadmin clusterList -n %s", one,
			shell.Quote(env.Bootstrap))
	}
	return nil
}

func lacksTopic(err error) bool {
	rejection, ok := errors.AsType[*client.ResponseError](err)
	return ok && rejection.Code == remoting.TopicNotExist
}

// topicRequest builds the request that creates or updates a topic.
func topicRequest(t *remoting.TopicConfig, attributes string) *remoting.Command {
	return remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", t.Name).Field("defaultTopic", "TBW102").
		IntField("readQueueNums", int64(t.ReadQueues)).IntField("writeQueueNums", int64(t.WriteQueues)).
		IntField("perm", int64(t.Perm)).
		Field("topicFilterType", "SINGLE_TAG").IntField("topicSysFlag", 0).BoolField("order", t.Order).
		Field("attributes", attributes)
}

func setTopic(_ context.Context, _ brokerCaller, given Options) (*remoting.Command, error) {
	const queues = 8 // mqadmin's default
	read, err := given.intValue("r", queues)
	if err != nil {
		return nil, err
	}
	write, err := given.intValue("w", queues)
	if err != nil {
		return nil, err
	}
	perm, err := given.intValue("p", rocketfmt.PermRead|rocketfmt.PermWrite)
	if err != nil {
		return nil, err
	}
	order, err := given.boolValue("o", false)
	if err != nil {
		return nil, err
	}
	return topicRequest(&remoting.TopicConfig{Name: given["t"], ReadQueues: int(read), WriteQueues: int(write),
		Perm: int(perm), Order: order}, given["a"]), nil
}

// setPerm changes only the permission of a topic on the broker.
func setPerm(_ context.Context, call brokerCaller, given Options) (*remoting.Command, error) {
	perm, err := given.intValue("p", 0)
	if err != nil {
		return nil, err
	}
	response, err := call(remoting.NewRequest(remoting.GetTopicConfig).Field("topic", given["t"]))
	if err != nil {
		return nil, err
	}
	var t remoting.TopicConfig
	if err := remoting.DecodeBody(response.Body, &t); err != nil {
		return nil, err
	}
	t.Name, t.Perm = given["t"], int(perm)
	return topicRequest(&t, ""), nil
}

func setGroup(_ context.Context, _ brokerCaller, given Options) (*remoting.Command, error) {
	g := remoting.NewSubscriptionGroup(given["g"])
	for letter, field := range map[string]*bool{
		"s": &g.ConsumeEnable, "m": &g.FromMinEnable, "d": &g.BroadcastEnable, "o": &g.Orderly, "a": &g.NotifyChange,
	} {
		var err error
		if *field, err = given.boolValue(letter, *field); err != nil {
			return nil, err
		}
	}
	for letter, set := range map[string]func(int64){
		"q": func(n int64) { g.RetryQueues = int32(n) }, "r": func(n int64) { g.RetryMax = int32(n) },
		"i": func(n int64) { g.BrokerID = n }, "w": func(n int64) { g.WhichBrokerIfSlow = n },
	} {
		if _, ok := given[letter]; !ok {
			continue
		}
		n, err := given.intValue(letter, 0)
		if err != nil {
			return nil, err
		}
		set(n)
	}
	if policy, ok := given["p"]; ok {
		if err := strictjson.Decode([]byte(policy), &g.RetryPolicy); err != nil {
			return nil, fmt.Errorf("%w: -p is not a valid JSON retry policy: %w", admin.ErrUsage, err)
		}
	}
	r := remoting.NewRequest(remoting.UpdateAndCreateSubscriptionGroup)
	r.Body = remoting.EncodeBody(g)
	return r, nil
}

func dropGroup(_ context.Context, _ brokerCaller, given Options) (*remoting.Command, error) {
	offsets, err := given.boolValue("r", false)
	return remoting.NewRequest(remoting.DeleteSubscriptionGroup).Field("groupName", given["g"]).
		BoolField("cleanOffset", offsets), err
}
