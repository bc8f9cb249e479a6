package access

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/protocol/remoting"
)

// An authMethod is a combination of listener and authentication mechanism.
type authMethod struct{ listener, mechanism string }

var saslMechanisms = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", oauthBearer}

// A writer runs attempts and returns the broker's error code for each: 0 for success, or noCode if the client reports
// none.
type writer func(ctx context.Context, tries []attempt) ([]int, error)

const noCode = -1

type client struct {
	name    string
	methods []authMethod
	names   func(code int) string
	write   writer
}

func (c *client) outcome(code int) string {
	switch code {
	case 0:
		return stored
	case noCode:
		return cutOff
	}
	return c.names(code)
}

func (l *lab) clients() []client {
	kafka := []authMethod{{"SSL", certificate}}
	for _, m := range saslMechanisms {
		kafka = append(kafka, authMethod{"SASL_PLAINTEXT", m}, authMethod{"SASL_SSL", m})
	}
	signed := func(listener string) []authMethod {
		return []authMethod{{listener, "signature"}, {listener + "+TLS", "signature"}}
	}
	ofKafka := func(code int) string { return kerr.TypedErrorForCode(int16(code)).Message }
	ofRemoting := func(code int) string { return remoting.ResponseCode(code).String() }
	ofGRPC := func(code int) string { return v2.Code(code).String() }
	return []client{
		{"franz-go", kafka, ofKafka, inProcess(l.franz)},
		{"sarama", kafka, ofKafka, inProcess(l.sarama)},
		{"librdkafka", kafka, ofKafka, l.program(l.installed.Python, folder+"programs/write.py")},
		{"kafkajs", kafka, ofKafka, l.program("node", folder+"programs/write.js")},
		{"java", kafka, ofKafka, l.java(l.installed.Kafka, "KafkaWrite.java")},
		{"rocketmq-go", signed("remoting"), ofRemoting, inProcess(rocketGo)},
		{"rocketmq-java-4.9", signed("remoting"), ofRemoting, l.java(l.installed.RocketMQ4, "RemotingWrite.java")},
		{"rocketmq-java-5", signed("remoting"), ofRemoting, l.java(l.installed.RocketMQ5, "RemotingWrite.java")},
		{"rocketmq-grpc-java", signed("gRPC"), ofGRPC, l.java(l.installed.RocketMQGRPC, "GrpcWrite.java")},
	}
}

// concurrency is the number of attempts that a client runs in parallel.
const concurrency = 12

func inProcess(write func(context.Context, attempt) (int, error)) writer {
	return func(ctx context.Context, tries []attempt) ([]int, error) {
		codes := make([]int, len(tries))
		var g errgroup.Group
		g.SetLimit(concurrency)
		for i, t := range tries {
			g.Go(func() (err error) {
				codes[i], err = write(ctx, t)
				return err
			})
		}
		return codes, g.Wait()
	}
}

func (l *lab) java(jars, source string) writer {
	return l.program("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.home="+l.dir, "-Dlog4j2.level=OFF",
		"-cp", jars+"/*", folder+"programs/"+source)
}

// program returns a writer that runs an external program. The program takes the user and the CA file as arguments,
// reads one attempt per line, and prints "= CODE" for each.
func (l *lab) program(name string, args ...string) writer {
	return func(ctx context.Context, tries []attempt) (codes []int, err error) {
		var lines, stderr strings.Builder
		for _, t := range tries {
			fmt.Fprintln(&lines, t)
		}
		cmd := exec.CommandContext(ctx, name, append(args, user, l.secrets.authority)...)
		cmd.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(l.installed.Node, "node_modules"))
		cmd.Stdin, cmd.Stderr = strings.NewReader(lines.String()), &stderr
		out, err := cmd.Output()
		for line := range strings.Lines(string(out)) {
			text, marked := strings.CutPrefix(strings.TrimSpace(line), "= ")
			if code, err := strconv.Atoi(text); marked && err == nil {
				codes = append(codes, code)
			}
		}
		if err != nil || len(codes) != len(tries) {
			return nil, fmt.Errorf("got %d results for %d attempts, %v:\n%s", len(codes), len(tries), cmd.ProcessState,
				&stderr)
		}
		return codes, nil
	}
}
