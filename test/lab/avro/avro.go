// Package avro compares package schema with Apache Avro's Java library on generated pairs of schemas: validity, the
// stored text, compatibility in both directions, and the encoding of a random value.
package avro

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/test/harness/clients"
)

//go:embed Oracle.java
var oracle []byte

type pair struct{ Old, New source }

// parsed has the canonical text of a valid schema.
type parsed struct{ Text, Error string }

// answer holds Apache Avro's results for a pair.
type answer struct {
	Old, New          parsed
	Backward, Forward bool
	Binary            []byte // a value of Old
	JSON              string // the same value
}

// Run is the command `avro` of test/lab.
func Run(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("avro", flag.ExitOnError)
	count := f.Int("pairs", 10_000, "the number of pairs")
	seed := f.Uint64("seed", 1, "the seed of the first pair")
	cache := f.String("cache", ".cache/conformance", "where Apache Avro is installed")
	_ = f.Parse(args) // exits on an error

	home, err := clients.Install(ctx, clients.Avro, *cache, os.Stdout)
	if err != nil {
		return err
	}
	pairs := make([]pair, *count)
	for i := range pairs {
		pairs[i] = pair{generate(*seed+uint64(i), false), generate(*seed+uint64(i), true)}
	}
	answers, err := ask(ctx, home.Avro, pairs)
	if err != nil {
		return err
	}
	counts, differences := tally{}, 0
	for i, p := range pairs {
		if err := counts.compare(p, answers[i]); err != nil {
			differences++
			if differences <= 10 {
				fmt.Printf("seed %d: %v\n  old: %s\n  new: %s\n", *seed+uint64(i), err, p.Old, p.New)
			}
		}
	}
	fmt.Printf("Apache Avro %s, %d pairs\n", clients.Version("avro"), len(pairs))
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		fmt.Printf("%7d %s\n", counts[name], name)
	}
	if differences > 0 {
		return fmt.Errorf("%d pairs differ", differences)
	}
	fmt.Println("no differences")
	return nil
}

func ask(ctx context.Context, jars string, pairs []pair) ([]answer, error) {
	program := filepath.Join(filepath.Dir(jars), "Oracle.java")
	if err := os.WriteFile(program, oracle, 0o644); err != nil {
		return nil, err
	}
	var input, stderr bytes.Buffer
	for _, p := range pairs {
		if err := json.NewEncoder(&input).Encode(p); err != nil {
			return nil, err
		}
	}
	java := exec.CommandContext(ctx, "java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(jars, "*"),
		program)
	java.Stdin, java.Stderr = &input, &stderr
	output, err := java.Output()
	if err != nil {
		return nil, fmt.Errorf("java: %w: %s", err, &stderr)
	}
	answers, lines := make([]answer, len(pairs)), json.NewDecoder(bytes.NewReader(output))
	for i := range answers {
		if err := lines.Decode(&answers[i]); err != nil {
			return nil, fmt.Errorf("the answer to pair %d: %w", i, err)
		}
	}
	return answers, nil
}

// tally counts the agreements by kind.
type tally map[string]int

func (t tally) compare(p pair, a answer) error {
	if p.Old.ambiguous || p.New.ambiguous {
		t["pairs with ambiguous names, not compared"]++
		return nil
	}
	older, err := t.parse(p.Old, a.Old)
	if err != nil {
		return err
	}
	newer, err := t.parse(p.New, a.New)
	if err != nil || older == nil || newer == nil {
		return err
	}
	backward := schema.Check(newer, older)
	forward := schema.Check(older, newer)
	if (len(backward) == 0) != a.Backward || (len(forward) == 0) != a.Forward {
		return fmt.Errorf("backward: %v, in Java %t; forward: %v, in Java %t", backward, a.Backward, forward, a.Forward)
	}
	if older.Text() != newer.Text() {
		t["pairs of different valid schemas"]++
		t[fmt.Sprintf("pairs with the verdicts backward=%t forward=%t", a.Backward, a.Forward)]++
	}
	// duolog writes a decimal as a number. A top-level bytes has no length in the wire format.
	if a.JSON == "" || strings.Contains(fmt.Sprint(p.Old), "decimal") || strings.HasPrefix(a.Old.Text, `"bytes"`) ||
		strings.HasPrefix(a.Old.Text, `{"type":"bytes"`) {
		return nil
	}
	return t.convert(older, a)
}

// acceptedByOlderJava has the errors of Apache Avro 1.12 for schemas that 1.11 accepts, and that existing registries can
// therefore contain.
var acceptedByOlderJava = map[string]string{
	"org.apache.avro.AvroRuntimeException: Can't set a property to null": "a property is null",
	"org.apache.avro.AvroTypeException: Undefined schema":                "a type without a namespace is used in one",
}

// parse returns nil for a schema that Java rejects.
func (t tally) parse(s source, want parsed) (*schema.Schema, error) {
	got, err := schema.Parse(schema.Avro, s.Text, s.References)
	for prefix, kind := range acceptedByOlderJava {
		if err == nil && strings.HasPrefix(want.Error, prefix) {
			t["schemas that only duolog accepts: "+kind]++
			return nil, nil
		}
	}
	switch {
	case (err != nil) != (want.Error != ""):
		return nil, fmt.Errorf("the error is %v, and in Java %q", err, want.Error)
	case err != nil:
		t["schemas that both reject"]++
	case got.Text() != want.Text:
		return nil, fmt.Errorf("the text is\n  %s\nand in Java\n  %s", got.Text(), want.Text)
	default:
		t["schemas with the same stored text"]++
	}
	return got, nil
}

// convert checks that Java's JSON, and duolog's JSON for Java's bytes, are both encoded as those bytes.
func (t tally) convert(s *schema.Schema, a answer) error {
	want := append([]byte{0, 0, 0, 0, 1}, a.Binary...)
	framed, _ := schema.Unframe(want, nil)
	decoded, err := s.Decode(framed, 16<<20)
	if err != nil {
		return fmt.Errorf("decoding %x: %w", a.Binary, err)
	}
	encoder, err := s.NewEncoder(1, "")
	if err != nil {
		return err
	}
	for _, text := range []string{string(decoded), a.JSON} {
		if got, err := encoder.Encode([]byte(text)); err != nil || !bytes.Equal(got, want) {
			return fmt.Errorf("%s is encoded as %x (%v), and in Java as %x", text, got, err, want)
		}
	}
	t["values with the same encoding"]++
	return nil
}
