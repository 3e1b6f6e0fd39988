package acme

import (
	"slices"
	"testing"

	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
)

func TestUnresponsiveIssuerLeavesAWorkerAndLosesNoKey(t *testing.T) {
	var all orderLimiter
	var woken []string
	all.subscribe(func(key controller.Request) { woken = append(woken, key.Name) })
	take := func(directory, name string) func() { return all.take(directory, controller.Request{Name: name}) }
	end := take("silent", "a")
	for i, name := range []string{"b", "c", "d", "e", "d"} {
		if got := take("silent", name) != nil; got != (i < 2) {
			t.Errorf("%s has a turn: %v", name, got)
		}
	}
	all.next()
	if take("other", "f") == nil || woken != nil {
		t.Errorf("another issuer has to wait, or %v are woken", woken)
	}
	end()
	for range 3 { // Those who are woken want no turn any more.
		all.next()
	}
	if !slices.Equal(woken, []string{"d", "e"}) {
		t.Errorf("woken: %v", woken)
	}
}

func TestCertificatesWithTheSameHostsTakeTurns(t *testing.T) {
	var all orderLimiter
	var woken []string
	all.subscribe(func(key controller.Request) { woken = append(woken, key.Name) })
	take := func(name string, hosts ...string) func() {
		return all.takeCertificate(&issuer.Issuer{Directory: "ca"}, hosts, controller.Request{Name: name})
	}
	end := take("first", "a.test")
	if take("second", "a.test") != nil {
		t.Error("two certificates can get the same order")
	}
	if take("other", "a.test", "b.test") == nil {
		t.Error("a certificate with other hosts has to wait")
	}
	end()
	all.next()
	if !slices.Equal(woken, []string{"second"}) || take("second", "a.test") == nil {
		t.Errorf("the second certificate gets no turn; woken: %v", woken)
	}
}

func TestNamespacesTakeTurnsAtAnIssuer(t *testing.T) {
	l := waitQueue{waiting: []controller.Request{{Namespace: "a"}, {Namespace: "a"}, {Namespace: "a"}, {Namespace: "b"}, {Namespace: "b"}}}
	var order string
	for len(l.waiting) > 0 {
		order += l.pop().Namespace
	}
	if order != "ababa" {
		t.Errorf("the order is %s", order)
	}
}
