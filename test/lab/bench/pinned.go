package bench

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
)

// pinned pins a server to the first CPU and its client to the second. With shared CPUs, an efficient server leaves more
// time for its client. With pinning, the side that needs more CPU per record limits the rate, as on two machines.
func pinned(all ...contender) []contender {
	all = slices.Clone(all)
	for i, c := range all {
		all[i].start = func(ctx context.Context, s settings) (*server, error) {
			if runtime.NumCPU() < 2 {
				return nil, errors.New("pinning the server and the client requires two CPUs")
			}
			v, err := c.start(ctx, s)
			if err != nil {
				return nil, err
			}
			for _, pid := range v.pids {
				if said, err := exec.CommandContext(ctx, "taskset", "--all-tasks", "--cpu-list", "--pid", "0",
					fmt.Sprint(pid)).CombinedOutput(); err != nil {
					return nil, errors.Join(fmt.Errorf("taskset: %w: %s", err, said), v.stop())
				}
			}
			v.clientBy = words("taskset --cpu-list 1")
			return v, nil
		}
	}
	return all
}
