package main

import (
	"testing"
	"time"
)

func TestDebianVersion(t *testing.T) {
	at := time.Date(2026, 12, 21, 18, 30, 0, 0, time.UTC)
	for version, want := range map[string]string{
		"v1.2.3": "1.2.3", "v1.2.3-rc1-4-gabc1234": "1.2.3+rc1+4+gabc1234", "devel": "0~20261221.1830+devel",
		"1234567-dirty": "0~20261221.1830+1234567+dirty",
	} {
		if got := debianVersion(version, at); got != want {
			t.Errorf("%s is %s to Debian, want %s", version, got, want)
		}
	}
}
