package kafkacompat

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// DescribeUserScramCredentials, v0: lists each user's mechanisms, never the credentials. AlterUserScramCredentials, v0:
// the client sends a salted password, and the metadata stores only the keys needed to verify it.
//
// A request may change each user only once, regardless of the mechanism (ScramControlManager.alterCredentials); tools
// send one request per mechanism.

func (f *Front) describeUserSCRAMCredentials(r *kafka.Request) kafka.Reply {
	requested := r.Body.(*kmsg.DescribeUserSCRAMCredentialsRequest).Users
	if err := checkEntries(len(requested)); err != nil {
		return kafka.Close(err)
	}
	img, resp := f.svc.Image(), kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	if len(requested) == 0 {
		for u := range img.Users() {
			resp.Results = append(resp.Results, describeUser(u))
		}
		return kafka.Now(resp)
	}
	counts := map[string]int{}
	for _, u := range requested {
		counts[u.Name]++
	}
	for _, u := range requested {
		named := counts[u.Name]
		counts[u.Name] = 0
		user, known := img.User(u.Name)
		switch {
		case named == 0: // duplicate, already reported
		case named > 1:
			resp.Results = append(resp.Results, userError(u.Name,
				faultf(duplicateResource, "user %.100q appears %d times in the request", u.Name, named)))
		case !known:
			resp.Results = append(resp.Results,
				userError(u.Name, faultf(resourceNotFound, "user %.100q has no credentials", u.Name)))
		default:
			resp.Results = append(resp.Results, describeUser(user))
		}
	}
	return kafka.Now(resp)
}

func describeUser(u *image.User) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: u.Name}
	for _, c := range u.Credentials {
		result.CredentialInfos = append(result.CredentialInfos,
			kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{
				Mechanism: int8(c.Mechanism), Iterations: c.Iterations,
			})
	}
	return result
}

func userError(name string, err error) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	return kmsg.DescribeUserSCRAMCredentialsResponseResult{
		User: name, ErrorCode: codeOf(err), ErrorMessage: errorMessage(err),
	}
}

func (f *Front) alterUserSCRAMCredentials(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.AlterUserSCRAMCredentialsRequest)
	if err := checkEntries(len(req.Deletions) + len(req.Upsertions)); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().RequestTimeout)
	defer cancel()
	alter := f.alterUsers
	var removal kafka.UserRemoval
	if _, err := kafka.Extension(&req.UnknownTags, &removal); err == nil && removal.RemoveUsers &&
		len(req.Deletions) == 1 && len(req.Upsertions) == 0 {
		alter = f.removeUser
	}
	users, outcomes := alter(ctx, req)
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, name := range users {
		err := outcomes[name]
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
			User: name, ErrorCode: codeOf(err), ErrorMessage: errorMessage(err),
		})
	}
	return resp, nil
}

// removeUser is alterUsers for a request of duolog's tools that removes one user.
func (f *Front) removeUser(
	ctx context.Context, req *kmsg.AlterUserSCRAMCredentialsRequest,
) (users []string, outcomes map[string]error) {
	name := req.Deletions[0].Name
	found, err := f.svc.Guard.RemoveUser(ctx, name)
	if err == nil && !found {
		err = fmt.Errorf("%w: user %.100q does not exist", controller.ErrUnknownCredential, name)
	}
	return []string{name}, map[string]error{name: err}
}

// alterUsers changes credentials and returns the users in request order, with the result for each.
func (f *Front) alterUsers(
	ctx context.Context, req *kmsg.AlterUserSCRAMCredentialsRequest,
) (users []string, outcomes map[string]error) {
	counts, changes := map[string]int{}, make([]controller.CredentialChange, 0, len(req.Deletions)+len(req.Upsertions))
	add := func(c controller.CredentialChange) {
		counts[c.User]++
		if counts[c.User] == 1 {
			users = append(users, c.User)
		}
		changes = append(changes, c)
	}
	for i := range req.Deletions {
		d := &req.Deletions[i]
		add(controller.CredentialChange{
			User: d.Name, Remove: true, Credential: scram.Credential{Mechanism: mechanismOf(d.Mechanism)},
		})
	}
	for i := range req.Upsertions {
		u := &req.Upsertions[i]
		m := mechanismOf(u.Mechanism)
		change := controller.CredentialChange{User: u.Name, Credential: scram.Credential{Mechanism: m}}
		if m.Hash() != nil {
			change.Credential = scram.New(m, u.Salt, u.SaltedPassword, u.Iterations)
		}
		add(change)
	}
	outcomes = map[string]error{}
	cmd := &controller.AlterUsers{}
	for _, c := range changes {
		if counts[c.User] > 1 {
			outcomes[c.User] = faultf(duplicateResource,
				"user %.100q is changed %d times in one request; send one for each mechanism", c.User, counts[c.User])
			continue
		}
		cmd.Changes = append(cmd.Changes, c)
	}
	if len(cmd.Changes) == 0 {
		return users, outcomes
	}
	result, err := proposeUpTo(ctx, f, cmd, len(cmd.Changes), controller.MaxUsersPerCommand, "credential changes")
	for i := range cmd.Changes {
		outcomes[cmd.Changes[i].User] = outcome(result, err, i)
	}
	return users, outcomes
}

// mechanismOf converts a mechanism number. Negative numbers become 0, which means unknown.
func mechanismOf(number int8) scram.Mechanism { return scram.Mechanism(max(number, 0)) }
