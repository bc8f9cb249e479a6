package kafkacompat

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
)

// DeleteGroups, v0-v3 (KIP-229): deletes empty groups and their offsets. RocketMQ groups and members are treated like
// Kafka's.
//
// v2 flexible; v3 error messages. v1 changes only throttling.

func (f *Front) deleteGroups(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.DeleteGroupsRequest)
	resp := kmsg.NewPtrDeleteGroupsResponse()
	var deletions []*deletion
	for _, name := range distinct(req.Groups) {
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: name})
		host, err := f.svc.Coordinators.GroupHost(name)
		if err == nil {
			err = checkNoRocketMQConsumers(host, name)
		}
		if err != nil {
			setGroupDeleteResult(&resp.Groups[len(resp.Groups)-1], err)
			continue
		}
		deletions = addDeletion(deletions, host, name, len(resp.Groups)-1)
	}
	for _, d := range deletions {
		d.future = d.host.Delete(d.names)
	}
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		for _, d := range deletions {
			errs, ok := d.future.Wait(ctx, nil)
			if !ok {
				errs = slices.Repeat([]error{ctx.Err()}, len(d.indexes))
			}
			for i, at := range d.indexes {
				setGroupDeleteResult(&resp.Groups[at], errs[i])
			}
		}
		return resp, nil
	})
}

// checkNoRocketMQConsumers rejects a group that has RocketMQ members.
func checkNoRocketMQConsumers(host *group.Host, name string) error {
	if d, _ := host.Describe(name); len(d.Consumers) > 0 {
		return fmt.Errorf("%w: %d RocketMQ consumers", group.ErrNonEmptyGroup, len(d.Consumers))
	}
	return nil // the deletion reports any other error
}

// deletion holds the groups that one coordinator must delete.
type deletion struct {
	host    *group.Host
	names   []string
	indexes []int // response index of each group
	future  group.Future[[]error]
}

func addDeletion(all []*deletion, host *group.Host, name string, index int) []*deletion {
	for _, d := range all {
		if d.host == host {
			d.names, d.indexes = append(d.names, name), append(d.indexes, index)
			return all
		}
	}
	return append(all, &deletion{host: host, names: []string{name}, indexes: []int{index}})
}

func setGroupDeleteResult(out *kmsg.DeleteGroupsResponseGroup, err error) {
	out.ErrorCode = coordinatorCode(err)
	out.ErrorMessage = errorMessage(err)
}
