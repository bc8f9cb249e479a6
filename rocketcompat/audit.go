package rocketcompat

import (
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
)

// auditedRequests are the administrative requests that modify state. Once authorized, they are logged with their
// principal.
var auditedRequests = map[remoting.RequestCode]bool{
	remoting.UpdateAndCreateTopic: true, remoting.UpdateAndCreateTopicList: true, remoting.DeleteTopicInBroker: true,
	remoting.UpdateAndCreateSubscriptionGroup: true, remoting.UpdateAndCreateSubscriptionGroupList: true,
	remoting.DeleteSubscriptionGroup:   true,
	remoting.InvokeBrokerToResetOffset: true, remoting.CloneGroupOffset: true,
	remoting.UpdateAndGetGroupForbidden: true,
	remoting.UpdateBrokerConfig:         true, remoting.PutKVConfig: true, remoting.DeleteKVConfig: true,
	remoting.UpdateNameServerConfig: true, remoting.UpdateControllerConfig: true, remoting.SetCommitLogReadMode: true,
	remoting.UpdateColdDataFlowConfig: true, remoting.RemoveColdDataFlowConfig: true,
	remoting.ControllerElectMaster: true, remoting.CleanBrokerData: true, remoting.ExportRocksDBConfig: true,
	remoting.WipeWritePermOfBroker: true, remoting.AddWritePermOfBroker: true, remoting.ResumeCheckHalfMessage: true,
	remoting.AuthCreateUser: true, remoting.AuthUpdateUser: true, remoting.AuthDeleteUser: true,
	remoting.AuthCreateACL: true, remoting.AuthUpdateACL: true, remoting.AuthDeleteACL: true,
	remoting.UpdateAndCreateACLConfig: true, remoting.DeleteACLConfig: true,
	remoting.DeliverDelayed: true, remoting.TrimQueue: true, remoting.OfferBackup: true,
	remoting.SetMessageRequestMode: true, remoting.DeleteMQTTSession: true, remoting.DeleteMQTTSubscription: true,
	remoting.CreateMirror: true, remoting.AlterMirror: true,
}

// maxAuditNames limits the resource names in one audit log entry.
const maxAuditNames = 5

// audit writes the audit log entry for a modifying request.
func audit(r *handler.Request) {
	if !auditedRequests[remoting.RequestCode(r.Code)] || !r.Node.Guard.Enabled() {
		return
	}
	needed := requirements(r)
	if len(needed) == 0 {
		return // malformed request
	}
	var about []string
	for _, field := range []string{"topic", "group", "groupName", "destGroup", "username", "subject", "accessKey",
		"resource", "brokerName", "clientId", "mirror"} {
		if name, ok := r.Fields.Get(field); ok && name != "" {
			about = append(about, name)
		}
	}
	for _, n := range needed { // some requests carry the resource names in the body
		if n.Resource != image.ClusterResource && len(about) < maxAuditNames && !slices.Contains(about, n.Name) {
			about = append(about, n.Name)
		}
	}
	a, last := r.Node.Guard.Authorizer, needed[len(needed)-1]
	granted := a.Settings().Decide(r.Node.Image(), r.Caller.AuthClient(), last.Operation, last.Resource, last.Name)
	a.AuditChange(r.Caller.AuthClient(), remoting.RequestCode(r.Code).String(), strings.Join(about, ","), granted)
}
