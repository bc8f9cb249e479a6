// Package mqadmin runs the commands of RocketMQ's mqadmin. Most are translated to a duolog command line; those that
// address individual brokers are sent as mqadmin sends them.
package mqadmin

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/hostport"
)

// mqadminCommand maps a command of RocketMQ's mqadmin to a duolog command line. In the template, {x} is the value of
// mqadmin's option -x; a word whose option is not given is omitted.
type mqadminCommand struct {
	template string
	options  string // letters of the options that are translated
	ignored  string // letters of the options that are ignored; all others are rejected
}

var mqadminCommands = map[string]mqadminCommand{
	"topicList":           {"topic list", "", "c"},
	"topicStatus":         {"topic describe {t}", "t", "c"},
	"topicRoute":          {"topic describe {t}", "t", "l"},
	"deleteTopic":         {"topic delete {t}", "t", "c"},
	"clusterList":         {"node list", "", "cm"},
	"brokerStatus":        {"doctor", "", "bc"},
	"getBrokerConfig":     {"config get", "", "bc"},
	"updateBrokerConfig":  {"config set {k}={v}", "kv", "abc"},
	"consumerProgress":    {"group describe {g}", "g", "cst"},
	"consumerStatus":      {"group members {g}", "g", "bis"},
	"consumerConnection":  {"group members {g}", "g", "b"},
	"deleteSubGroup":      {"group delete {g}", "g", "cr"},
	"resetOffsetByTime":   {"group reset {g} --topic={t} --to-time={s} --stored", "gts", "bcf"},
	"queryMsgById":        {"get --id={i}", "i", "ct"},
	"queryMsgByUniqueKey": {"get {t} --id={i}", "ti", "ac"},
	"queryMsgByKey":       {"get {t} --key={k} --limit={m}", "tkm", "c"},
	"queryMsgByOffset":    {"get {t} --broker={b} --queue={i} --offset={o}", "tbio", "fr"},
	"printMsg":            {"tail {t} --records=1000 --tag={s} --follow=false", "ts", "cdl"},
	"consumeMessage":      {"tail {t} --records=1000 --records={c} --follow=false", "tc", "g"},
	"sendMessage":         {"produce {t} {p} --key={k} --tag={c} --broker={b} --queue={i}", "tpkcbi", "m"},
}

// mqadminLongOptions maps mqadmin's long options to their letters.
var mqadminLongOptions = map[string]string{
	"namesrvAddr": "n", "bootstrap": "n", "topic": "t", "topicName": "t", "groupName": "g", "group": "g",
	"consumerGroup": "g", "brokerAddr": "b", "brokerName": "b",
	"broker": "b", "clusterName": "c", "cluster": "c", "writeQueueNums": "w", "readQueueNums": "r", "perm": "p",
	"order": "o", "attributes": "a",
	"key": "k", "value": "v", "msgId": "i", "msgKey": "k", "maxNum": "m", "body": "p", "keys": "k", "tags": "c",
	"timestamp": "s", "offset": "o",
	"queueId": "i", "qid": "i", "subExpression": "s", "MessageNumber": "c", "force": "f", "removeOffset": "r",
	"retryMaxTimes":  "r",
	"retryQueueNums": "q", "consumeEnable": "s", "consumeFromMinEnable": "m", "consumeBroadcastEnable": "d",
	"consumeMessageOrderly": "o",
	"groupRetryPolicy":      "p", "brokerId": "i", "whichBrokerWhenConsumeSlowly": "w", "notifyConsumerIdsChanged": "a",
}

// Names returns the names of all supported mqadmin commands.
func Names() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(mqadminCommands)), maps.Keys(brokerCommands))
	slices.Sort(names)
	return slices.Compact(names)
}

func Help() string {
	var b strings.Builder
	for _, name := range Names() {
		words := "sent to the broker given by -b, or to every broker"
		if command, ok := mqadminCommands[name]; ok {
			words = "duolog " + strings.NewReplacer("{", "<-", "}", ">").Replace(command.template)
		}
		fmt.Fprintf(&b, "  %-20s %s\n", name, words)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// Translate converts an mqadmin command line to a duolog command line.
func Translate(name string, given Options, now time.Time) ([]string, error) {
	command, known := mqadminCommands[name]
	if !known {
		hint :=
			"duolog mqadmin --help lists the supported commands; Apache RocketMQ's own mqadmin also works with duolog"
		if near := config.Nearest(name, Names()); near != "" {
			hint = "did you mean " + near + "?"
		}
		return nil, fmt.Errorf("%w: unsupported mqadmin command %s; %s", admin.ErrUsage, name, hint)
	}
	if err := given.only(name, command.options+command.ignored); err != nil {
		return nil, err
	}
	var err error
	if s, ok := given["s"]; ok && name == "resetOffsetByTime" {
		if given["s"], err = parseMqadminTime(s, now); err != nil {
			return nil, err
		}
	}
	if name == "sendMessage" && given["b"] != "" && given["i"] == "" {
		return nil, fmt.Errorf("%w: mqadmin sendMessage requires option -i when -b is given", admin.ErrUsage)
	}
	if name == "consumerProgress" && given["g"] == "" {
		command.template = "group list"
	}
	var words []string
	for word := range strings.FieldsSeq(command.template) {
		missing := ""
		for _, letter := range strings.Split(command.options, "") {
			hole := "{" + letter + "}"
			if value, ok := given[letter]; ok {
				word = strings.ReplaceAll(word, hole, value)
			} else if strings.Contains(word, hole) {
				missing = letter
			}
		}
		switch {
		case missing != "" && !strings.HasPrefix(word, "--"):
			return nil, fmt.Errorf("%w: mqadmin %s requires option -%s", admin.ErrUsage, name, missing)
		case missing == "":
			words = append(words, word)
		}
	}
	if name == "updateBrokerConfig" && given["b"] == "" && given["c"] != "" {
		words = append(words, "--all-nodes")
	}
	for _, letter := range []string{"b", "n"} { // prefer a broker address to a name server
		if addresses := hostport.List(given[letter]); len(addresses) > 0 && strings.Contains(addresses[0], ":") {
			return append(words, "--bootstrap="+strings.Join(addresses, ",")), nil
		}
	}
	return words, nil
}

// ParseOptions parses options of the forms -t orders, -t=orders and --topic orders.
func ParseOptions(args []string) (Options, error) {
	given := Options{}
	for i := 0; i < len(args); i++ {
		name, value, has := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		if !strings.HasPrefix(args[i], "-") || name == "" {
			return nil, fmt.Errorf("%w: invalid mqadmin option %q", admin.ErrUsage, args[i])
		}
		valueFollows := i+1 < len(args) && (!strings.HasPrefix(args[i+1], "-") || args[i+1] == "-1")
		if !has && valueFollows {
			i++
			value = args[i]
		}
		if letter, ok := mqadminLongOptions[name]; ok {
			name = letter
		} else if name == "help" {
			name = "h"
		}
		given[name] = value
	}
	return given, nil
}

// parseMqadminTime parses a resetOffsetByTime timestamp: now, Unix milliseconds, or 2026-01-31#09:00:00:000.
func parseMqadminTime(text string, now time.Time) (string, error) {
	if text == "now" || text == "-1" {
		return fmt.Sprint(now.UnixMilli()), nil
	}
	if colon := strings.LastIndexByte(text, ':'); strings.Contains(text, "#") && colon > 0 {
		if at, err := time.ParseInLocation("2006-01-02#15:04:05.000", text[:colon]+"."+text[colon+1:],
			time.Local); err == nil {
			return fmt.Sprint(at.UnixMilli()), units.CheckZone(os.Getenv("TZ"))
		}
	}
	if _, err := units.ParseMillis(text); err != nil {
		return "", errors.Join(admin.ErrUsage,
			fmt.Errorf("invalid -s %q; use now, Unix milliseconds, or a time such as 2026-01-31#09:00:00:000", text))
	}
	return text, nil
}

// Equivalent returns the duolog command for a command of mqadmin, without its arguments and flags.
func Equivalent(name string) (words string, ok bool) {
	command, ok := mqadminCommands[name]
	words, _, _ = strings.Cut(command.template, " {")
	words, _, _ = strings.Cut(words, " --")
	return words, ok
}
