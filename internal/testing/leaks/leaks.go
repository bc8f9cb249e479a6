// Package leaks fails a package's tests if they leak goroutines.
package leaks

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// gracePeriod is the time allowed for goroutines that are about to exit, such as readers of a closed socket. goleak
// alone allows half a second, which is not enough on a busy machine.
const gracePeriod = time.Minute

// TestMain runs a package's tests and then checks for leaked goroutines.
func TestMain(m *testing.M) {
	code := m.Run()
	for since := time.Now(); code == 0; {
		err := goleak.Find()
		if err == nil {
			break
		}
		if time.Since(since) > gracePeriod {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}
