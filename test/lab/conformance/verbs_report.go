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
	// verbsPart is the place of the table in its page.
	verbsPart = regexp.MustCompile(`(?s)(<!-- mqadmin: [^>]*-->\n).*(<!-- end of mqadmin -->)`)
	// refusalLine is how mqadmin prints REQUEST_CODE_NOT_SUPPORTED.
	refusalLine = regexp.MustCompile(`(?m)CODE: 3 +DESC: (.*?)( BROKER: .*)?$`)
	// silentRefusal is what the verbs about lite topics print instead.
	silentRefusal = regexp.MustCompile(`broker-0\]? +error`)
)

// timedOut says that the broker did not answer within the few seconds that mqadmin waits.
func (r verbResult) timedOut() bool {
	return r.err != nil && strings.Contains(r.output, "RemotingTimeoutException")
}

// verdict says what a verb did with us, and the note for its row. A result that the verb's description does not explain is an error.
func (v verb) verdict(ours, theirs verbResult) (verdict, note string, err error) {
	refusal := refusalLine.FindStringSubmatch(ours.output)
	switch {
	case theirs.err != nil && v.apacheNeeds == "" && !theirs.timedOut():
		return "", "", fmt.Errorf("with Apache RocketMQ, %w", theirs.err)
	case ours.err == nil && v.unserved:
		return "", "", fmt.Errorf("%s is not served, and reports success", v.name)
	case ours.err == nil && v.note == "" && theirs.err == nil:
		return "the same", "", nil
	case ours.err == nil:
		return "different", cmp.Or(v.note, "not compared"), nil
	case v.unserved && refusal != nil:
		return "refused", refusal[1], nil
	case v.unserved && silentRefusal.MatchString(ours.output):
		return "refused", v.note + " (mqadmin prints no reason)", nil
	case v.unserved && v.note != "":
		return "does not apply", v.note, nil
	}
	return "", "", fmt.Errorf("with duolog, %w", ours.err)
}

// writeVerbs puts the table into a page, unless a verb has failed.
func writeVerbs(page string, ours, theirs []verbResult) error {
	var rows []string
	var failed error
	count := map[string]int{}
	for i, v := range verbs {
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
	summary := fmt.Sprintf("%d of %d verbs do their work: %d the same, %d with a difference. %d are refused, and %d do not apply.",
		count["the same"]+count["different"], len(verbs), count["the same"], count["different"], count["refused"], count["does not apply"])
	fmt.Println(summary)
	old, err := os.ReadFile(page)
	if err = errors.Join(failed, err); err != nil {
		return err
	}
	at := verbsPart.FindSubmatchIndex(old)
	if at == nil {
		return fmt.Errorf("%s has no place for the table", page)
	}
	return os.WriteFile(page, fmt.Appendf(nil, "%s\n%s\n\n| Verb | Apache RocketMQ %s | duolog | Notes |\n|---|---|---|---|\n%s\n%s",
		old[:at[3]], summary, clients.Version("rocketmq"), strings.Join(rows, ""), old[at[4]:]), 0o644)
}
