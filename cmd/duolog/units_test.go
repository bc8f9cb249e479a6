package main

import (
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestDurationFlagsAcceptDays(t *testing.T) {
	cmd, _, err := newRoot().Find([]string{"node", "drain"})
	must.OK(t, err)
	must.OK(t, cmd.ParseFlags([]string{"--wait", "2d"}))
	if got, err := cmd.Flags().GetDuration("wait"); err != nil || got != 48*time.Hour {
		t.Errorf("%v, %v", got, err)
	}
}
