package grpcapi

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/hex"
	"strings"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/kraft/authorizer"
)

// identify finds out who makes a call (class AuthenticationPipeline).
func (c *connection) identify(ctx context.Context) (principal string, err error) {
	s := parseSignature(header(ctx, "authorization"))
	from := authorizer.Client{Principal: c.wire.Principal(), Address: c.Remote().Addr(), Listener: c.Listener().Name()}
	principal, err = c.server.front.Identify(from, s.accessKey, func(secret string) bool { return s.fits(header(ctx, "x-mq-date-time"), secret) })
	if err != nil {
		return "", refuse(v2.Code_UNAUTHORIZED, "%v", err)
	}
	return principal, nil
}

// signature is that of a call; the zero value is none.
type signature struct{ accessKey, hex string }

// parseSignature reads the header authorization. Credential may have more behind the access key:
//
//	MQv2-HMAC-SHA1 Credential=alice/region/service, SignedHeaders=x-mq-date-time, Signature=…
func parseSignature(authorization string) (s signature) {
	words, ok := strings.CutPrefix(authorization, "MQv2-HMAC-SHA1 ")
	if !ok {
		return s
	}
	for word := range strings.SplitSeq(words, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(word), "="); name {
		case "Credential":
			s.accessKey, _, _ = strings.Cut(value, "/")
		case "Signature":
			s.hex = value
		}
	}
	return s
}

// fits says whether a secret key has made the signature. Clients sign the time at which they call, and nothing else.
func (s signature) fits(time, secret string) bool {
	given, err := hex.DecodeString(s.hex)
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(time))
	return hmac.Equal(mac.Sum(nil), given) && err == nil
}
