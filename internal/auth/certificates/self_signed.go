package certificates

import "time"

// selfSignedYears is the validity period of a self-signed certificate.
const selfSignedYears = 10

// SelfSigned generates a self-signed certificate and its key, both as PEM, for host names or IP addresses.
func SelfSigned(hosts ...string) (certificate, key []byte, err error) {
	c := forHosts(hosts)
	c.Subject.CommonName, c.ExtKeyUsage = "duolog", Servers.usages
	c.NotBefore, c.NotAfter = time.Unix(0, 0), time.Now().AddDate(selfSignedYears, 0, 0)
	return generate(c, nil)
}
