package remoting

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"slices"
)

// Fields that carry a client's credentials (class SessionCredentials).
const (
	AccessKeyField = "AccessKey"
	SignatureField = "Signature"
)

// uniqueKeyQuery is a field that clients up to 4.9.3 add after signing.
const (
	uniqueKeyQuery         = "_UNIQUE_KEY_QUERY"
	lastWithUnsignedUnique = 399
)

// Signature computes a request's signature as clients of RocketMQ ACL 1.0 and 2.0 do (class AclSigner): an HMAC over
// the field values, sorted by field name, and the body.
func (c *Command) Signature(secret string) string {
	mac := hmac.New(sha1.New, []byte(secret))
	signed := slices.Clone(c.Fields)
	slices.SortStableFunc(signed, func(a, b Field) int { return cmp.Compare(a.Name, b.Name) })
	for i, f := range signed {
		switch {
		case f.Name == SignatureField, f.Name == uniqueKeyQuery && c.Version <= lastWithUnsignedUnique:
		case i+1 < len(signed) && signed[i+1].Name == f.Name: // the last duplicate wins, see Fields.Get
		default:
			mac.Write([]byte(f.Value))
		}
	}
	mac.Write(c.Body)
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// Sign adds the access key and the signature to a request.
func (c *Command) Sign(accessKey, secret string) {
	c.Field(AccessKeyField, accessKey)
	c.Field(SignatureField, c.Signature(secret))
}
