package doctor

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
)

func TestChainIsVerifiedAgainstGivenCAs(t *testing.T) {
	ca, err := authority.New("shop")
	must.OK(t, err)
	other, err := authority.New("stranger")
	must.OK(t, err)
	certificate, key, err := ca.Issue("node", "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	pair, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	must.OK(t, err)
	for trusted, want := range map[*authority.Authority]Verdict{ca: OK, other: Warning} {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(trusted.PEM))
		if is, message, _ := evaluateChain([]*x509.Certificate{pair.Leaf}, "127.0.0.1", roots, time.Now()); is != want {
			t.Errorf("%v: %s, want %v", is, message, want)
		}
	}
}
