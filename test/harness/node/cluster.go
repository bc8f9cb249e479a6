package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
)

// StartCluster runs nodes 1 to count as one cluster on free ports of 127.0.0.1, each with its own directory below
// o.DataDir, and waits until all are ready. node.Start(ctx, n.Again()) restarts a node.
func StartCluster(ctx context.Context, o Options, count int) ([]*Node, error) {
	controllers, err := FreeAddresses(count)
	if err != nil {
		return nil, err
	}
	all, err := Members(o, controllers)
	if err != nil {
		return nil, err
	}
	return StartAll(ctx, all)
}

// Members returns options for the nodes of a cluster with the given controller addresses, starting with node 1. Other
// listeners use free ports, which the caller may change before starting the nodes.
func Members(o Options, controllers []string) ([]Options, error) {
	var voters []string
	for i, address := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address))
	}
	all := make([]Options, len(controllers))
	for i, address := range controllers {
		free, err := FreeListeners()
		if err != nil {
			return nil, err
		}
		all[i] = o
		all[i].DataDir = filepath.Join(o.DataDir, fmt.Sprint("node-", i+1))
		all[i].Listeners = free + ",CONTROLLER://" + address
		all[i].Args = append([]string{"--node-id", fmt.Sprint(i + 1), "--controller-quorum-voters",
			strings.Join(voters, ",")}, o.Args...)
	}
	return all, nil
}

// StartAll starts nodes concurrently, as a new cluster requires. If one fails to start, all are stopped.
func StartAll(ctx context.Context, all []Options) ([]*Node, error) {
	nodes, errs := make([]*Node, len(all)), make([]error, len(all))
	var starting sync.WaitGroup
	for i, o := range all {
		starting.Go(func() { nodes[i], errs[i] = Start(ctx, o) })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		for _, n := range nodes {
			if n != nil {
				n.Kill()
			}
		}
		return nil, err
	}
	return nodes, nil
}

// StopAll stops nodes gracefully and concurrently.
func StopAll(nodes []*Node) error {
	errs := make([]error, len(nodes))
	var stopping sync.WaitGroup
	for i, n := range nodes {
		stopping.Go(func() { errs[i] = n.Stop() })
	}
	stopping.Wait()
	return errors.Join(errs...)
}
