package acme

import (
	"slices"
	"testing"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/request"
)

func querying(secret gatewayv1.ObjectName) []*gatewayv1.Gateway {
	return []*gatewayv1.Gateway{{
		Namespace: "shop", Name: "door", Annotations: map[string]string{request.Key: "ca"},
		Spec: gatewayv1.GatewaySpec{Listeners: []gatewayv1.Listener{{
			Hostname: new(gatewayv1.Hostname("a.test")), TLS: &gatewayv1.ListenerTLSConfig{CertificateRefs: []gatewayv1.SecretObjectReference{{Name: secret}}},
		}}},
	}}
}

func TestRequestersFollowGateways(t *testing.T) {
	s := NewRequesters(controller.NewCaches(controller.CachesConfig{}), nil)
	var woken []string
	s.subscribe(func(a *request.Requester) { woken = append(woken, a.Secrets()...) })
	first := querying("first")
	for i, step := range []struct {
		gateways         []*gatewayv1.Gateway
		woken, requested []string
	}{
		{first, []string{"first"}, []string{"first"}},
		{first, nil, []string{"first"}},
		{querying("second"), []string{"first", "second"}, []string{"second"}},
		{nil, []string{"second"}, nil},
	} {
		woken = nil
		s.SetGateways(step.gateways, nil)
		requested := slices.DeleteFunc([]string{"first", "second"}, func(name string) bool { return len(s.of(controller.Request{Namespace: "shop", Name: name})) == 0 })
		if !slices.Equal(woken, step.woken) || !slices.Equal(requested, step.requested) {
			t.Errorf("step %d: woken %v, asked for %v", i, woken, requested)
		}
		if frontend := ingressconfig.GatewayFrontend("shop", "door"); s.hasFrontend("shop", frontend) != (step.gateways != nil) || s.hasFrontend("bank", frontend) {
			t.Errorf("step %d: the fronts are %v", i, s.frontends)
		}
	}
}

func TestANewLeaderWaitsForTheGatewaysButNotForEver(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		s := NewRequesters(controller.NewCaches(controller.CachesConfig{}), nil)
		for name, end := range map[string]func(){
			"they are known": func() { s.SetGateways(nil, nil) },
			"time is up":     func() { time.Sleep(gatewaySyncTimeout + time.Second) },
		} {
			s.AwaitGateways()
			before := s.complete()
			end()
			if before || !s.complete() {
				t.Errorf("%s: complete before %v, and after %v", name, before, s.complete())
			}
		}
	})
}

func TestGatewayAuthorizationsStayInTheirNamespace(t *testing.T) {
	for _, c := range []struct{ solver, keyID, want string }{
		{ingressconfig.IngressFrontend, "", ""}, {"gateway", "", "shop"}, {"gateway", "bound", ""},
	} {
		a := &attempt{solvers: map[string]string{ingressconfig.IngressFrontend: ingressconfig.IngressFrontend, "gateway": c.solver}, certificate: &certificate{
			key: controller.Request{Namespace: "shop"}, issuer: &issuer.Issuer{KeyID: c.keyID},
		}}
		if got := a.scope(); got != c.want {
			t.Errorf("%+v: the account is that of %q", c, got)
		}
	}
}
