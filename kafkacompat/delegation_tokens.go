package kafkacompat

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/protocol/kafka"
)

// CreateDelegationToken and DescribeDelegationToken, v0-v3, RenewDelegationToken and ExpireDelegationToken, v0-v2: all
// are rejected, as by Apache Kafka without delegation.token.secret.key.

func delegationTokenCode(r *kafka.Request) Code {
	if r.Conn.Principal() == sasl.Anonymous {
		return tokenRequestNotAllowed
	}
	return tokensDisabled
}

func (f *Front) createDelegationToken(r *kafka.Request) kafka.Reply {
	resp := kmsg.NewPtrCreateDelegationTokenResponse()
	resp.ErrorCode = delegationTokenCode(r)
	resp.IssueTimestamp = -1
	resp.ExpiryTimestamp = -1
	resp.MaxTimestamp = -1
	resp.PrincipalType, resp.PrincipalName, _ = strings.Cut(r.Conn.Principal(), ":")
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = resp.PrincipalType, resp.PrincipalName
	return kafka.Now(resp)
}

func (f *Front) renewDelegationToken(r *kafka.Request) kafka.Reply {
	resp := kmsg.NewPtrRenewDelegationTokenResponse()
	resp.ErrorCode, resp.ExpiryTimestamp = delegationTokenCode(r), -1
	return kafka.Now(resp)
}

func (f *Front) expireDelegationToken(r *kafka.Request) kafka.Reply {
	resp := kmsg.NewPtrExpireDelegationTokenResponse()
	resp.ErrorCode, resp.ExpiryTimestamp = delegationTokenCode(r), -1
	return kafka.Now(resp)
}

func (f *Front) describeDelegationToken(r *kafka.Request) kafka.Reply {
	resp := kmsg.NewPtrDescribeDelegationTokenResponse()
	resp.ErrorCode = delegationTokenCode(r)
	return kafka.Now(resp)
}
