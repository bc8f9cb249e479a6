package conformance

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/duolog/duolog/test/harness/clients"
)

var (
	// tableRegion matches the generated table in the page.
	tableRegion = regexp.MustCompile(`(?s)(<!-- mqadmin: [^>]*-->\n).*(<!-- end of mqadmin -->)`)
	// rejectionLine matches mqadmin's output for REQUEST_CODE_NOT_SUPPORTED.
	rejectionLine = regexp.MustCompile(`(?m)CODE: 3 +DESC: (.*?)( BROKER: .*)?$`)
	// silentRejection matches the output of the lite topic commands, which omit the reason.
	silentRejection = regexp.MustCompile(`broker-0\]? +error`)
)

// timedOut reports whether the broker failed to respond within mqadmin's timeout.
func (r commandResult) timedOut() bool {
	return r.err != nil && strings.Contains(r.output, "RemotingTimeoutException")
}

// verdict returns a command's status on duolog and the note for its row. It returns an error if the result contradicts
// the command's definition.
func (v adminCommand) verdict(ours, theirs commandResult) (verdict, note string, err error) {
	rejection := rejectionLine.FindStringSubmatch(ours.output)
	switch {
	case theirs.err != nil && v.apacheNeeds == "" && !theirs.timedOut():
		return "", "", fmt.Errorf("with Apache RocketMQ, %w", theirs.err)
	case ours.err == nil && v.unsupported:
		return "", "", fmt.Errorf("%s is not supported but reported success", v.name)
	case ours.err == nil && v.note == "" && theirs.err == nil:
		return "the same", "", nil
	case ours.err == nil:
		return "different", cmp.Or(v.note, "not compared"), nil
	case v.unsupported && rejection != nil:
		return "rejected", rejection[1], nil
	case v.unsupported && silentRejection.MatchString(ours.output):
		return "rejected", v.note + " (mqadmin prints no reason)", nil
	case v.unsupported && v.note != "":
		return "does not apply", v.note, nil
	}
	return "", "", fmt.Errorf("with duolog, %w", ours.err)
}

// writeCommandTable writes the table into page, unless a command failed.
func writeCommandTable(page string, ours, theirs []commandResult) error {
	var rows []string
	var failed error
	count := map[string]int{}
	for i, v := range adminCommands {
		verdict, note, err := v.verdict(ours[i], theirs[i])
		failed = errors.Join(failed, err)
		count[verdict]++
		apache := "works"
		if theirs[i].err != nil {
			apache = "needs " + v.apacheNeeds
		}
		if theirs[i].timedOut() {
			apache = "timed out"
		}
		rows = append(rows, fmt.Sprintf("| %s | %s | %s | %s |\n", v.name, apache, verdict, note))
	}
	slices.Sort(rows)
	summary := fmt.Sprintf(
		"%d of %d commands work: %d the same, %d with a difference. %d are rejected, and %d do not apply.",
		count["the same"]+count["different"], len(adminCommands), count["the same"], count["different"],
		count["rejected"], count["does not apply"])
	fmt.Println(summary)
	old, err := os.ReadFile(page)
	if err = errors.Join(failed, err); err != nil {
		return err
	}
	at := tableRegion.FindSubmatchIndex(old)
	if at == nil {
		return fmt.Errorf("%s has no marker for the table", page)
	}
	return os.WriteFile(page,
		fmt.Appendf(nil, "%s\n%s\n\n| Command | Apache RocketMQ %s | duolog | Notes |\n|---|---|---|---|\n%s\n%s",
			old[:at[3]], summary, clients.Version("rocketmq"), strings.Join(rows, ""), old[at[4]:]), 0o644)
}
