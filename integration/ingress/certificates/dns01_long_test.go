//go:build long

package certificates_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/dnstest"
)

func TestDelegationAfterAWrongKeyAndAFailedRemoval(t *testing.T) {
	w, zone := newDNSWorld(t, "challenge-zones=acme.test", "tsig-secret=d3Jvbmc=")
	zone.Add(t, "_acme-challenge.a.test. CNAME a.acme.test.")
	zone.Hidden.Store(true)
	w.request("a", "*.a.test")
	w.told("a", "CertificateFailed", "create TXT record a.acme.test", "BADSIG", "tsig-secret in Secret kube-system/acme-issuer-pebble")
	w.configure("tsig-secret=" + dnstest.Secret)
	w.hasTXT(zone, 1)
	zone.ReadOnly.Store(true)
	zone.Hidden.Store(false)
	w.served("any.a.test")
	w.told("a", "DNSCleanupFailed", "remove TXT record a.acme.test", "REFUSED")
}

func TestAProviderWithOneValueValidatesHostsInTurn(t *testing.T) {
	w, zone := newDNSWorld(t, "dns-provider=duckdns", "api-token="+strings.Repeat("0", 36), "-dns-server", "-tsig-key-name", "-tsig-secret")
	duck.Lock()
	duck.set = func(value string) {
		zone.Clear()
		if value != "" {
			zone.Add(t, `_acme-challenge.a.test. TXT "`+value+`"`)
		}
	}
	duck.Unlock()
	w.request("a", "a.test", "*.a.test")
	w.served("any.a.test")
	w.hasTXT(zone, 0)
}
