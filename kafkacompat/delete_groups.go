package kafkacompat

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
)

// DeleteGroups, v0-v3 (KIP-229): deletes empty groups and their offsets. The groups and members of other protocols
// are treated like Kafka's.
//
// v2 flexible; v3 error messages. v1 changes only throttling.

func (f *Front) deleteGroups(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.DeleteGroupsRequest)
	resp := kmsg.NewPtrDeleteGroupsResponse()
	// Only a group whose members are on other nodes makes the handler wait.
	preparing, cancel := context.WithTimeout(r.Conn.Context(), f.options().RequestTimeout)
	defer cancel()
	var deletions []*deletion
	for _, name := range distinct(req.Groups) {
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: name})
		host, err := f.svc.Coordinators.GroupHost(name)
		if err == nil {
			err = f.svc.Groups.PrepareDelete(preparing, name)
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
