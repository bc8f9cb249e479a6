package load

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestRetriableKafkaErrors(t *testing.T) {
	for err, want := range map[error]bool{kerr.NotCoordinator: true, kerr.ConcurrentTransactions: true,
		kerr.InvalidTxnState: false} {
		if got := isRetriable(fmt.Errorf("offsets: %w", err)); got != want {
			t.Errorf("%v is retried: %v, want %v", err, got, want)
		}
	}
}
