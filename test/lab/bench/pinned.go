package bench

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
)

// pinned gives a server the first CPU and its client the second. Where they share both, a cheap server leaves time to its client, and an
// expensive one takes it. Pinned, whoever needs more for a record sets the rate, as on two machines.
func pinned(all ...contender) []contender {
	all = slices.Clone(all)
	for i, c := range all {
		all[i].start = func(ctx context.Context, s settings) (*server, error) {
			if runtime.NumCPU() < 2 {
				return nil, errors.New("it takes two CPUs to give server and client one each")
			}
			v, err := c.start(ctx, s)
			if err != nil {
				return nil, err
			}
			for _, pid := range v.pids {
				if said, err := exec.CommandContext(ctx, "taskset", "--all-tasks", "--cpu-list", "--pid", "0", fmt.Sprint(pid)).CombinedOutput(); err != nil {
					return nil, errors.Join(fmt.Errorf("taskset: %w: %s", err, said), v.stop())
				}
			}
			v.clientBy = words("taskset --cpu-list 1")
			return v, nil
		}
	}
	return all
}
