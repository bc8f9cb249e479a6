// Package must fails a test on errors in its setup.
package must

import "testing"

// OK fails the test if err is not nil. It is cheap in the nil case, so benchmarks can call it in their loops.
func OK(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
