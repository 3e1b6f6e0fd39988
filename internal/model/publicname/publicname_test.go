package publicname_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/publicname"
)

func TestIsPrivate(t *testing.T) {
	for want, hosts := range map[bool]string{
		true: `a.test a.local a.lan a.b.internal a.home.arpa home.arpa a.localhost a.invalid a.example a.corp a.home a.intranet a.onion
			A.LAN. *.a.lan *.lan nas com 192.0.2.1 2001:db8::1 web.shop.svc.cluster.local`,
		false: `shop.example.com test.com local.a.org *.example.com a.co.za a.co.uk a.duckdns.org a.lan.dev A.COM. a.xn--p1ai`,
	} {
		for host := range strings.FieldsSeq(hosts) {
			if publicname.IsPrivate(host) != want {
				t.Errorf("%s: private is %t", host, !want)
			}
		}
	}
}
