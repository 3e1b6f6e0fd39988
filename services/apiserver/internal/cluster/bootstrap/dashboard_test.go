package bootstrap_test

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/bootstrap"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

func TestDashboardIsPublishedAndRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, replica := objectstest.New(t)
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ca, err := pki.NewCA("test")
		check(err)
		run := func(host string) {
			c, err := bootstrap.New(bootstrap.Config{
				Objects: s, Name: "s1", ServiceCIDRs: []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12")}, Logger: slog.New(slog.DiscardHandler),
				Addresses: func() []netip.AddrPort { return []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:6443")} },
				Authority: ca, Dashboard: func() bootstrap.Dashboard { return bootstrap.Dashboard{Host: host, Issuer: "company", Port: 7441} },
			})
			check(err)
			ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
			defer cancel()
			check(c.Run(ctx))
		}
		admin, ingresses := objectstest.As(pki.AdminIdentity()), networkingv1.SchemeGroupVersion.WithKind("Ingress")
		target := func(obj registry.Object, name string) objects.Target {
			kind, _ := s.Kinds().Of(obj)
			return objects.Target{Kind: kind, Namespace: "kube-system", Name: name}
		}

		run("a.test")
		slice, _ := get[*discoveryv1.EndpointSlice](t, s, discoveryv1.SchemeGroupVersion.WithKind("EndpointSlice"), "kube-system", "muster-dashboard")
		if *slice.Ports[0].Port != 7441 || slice.Endpoints[0].Addresses[0] != "192.0.2.1" || slice.Labels[discoveryv1.LabelServiceName] != "muster-dashboard" {
			t.Errorf("the EndpointSlice is %v", slice)
		}
		ingress, _ := get[*networkingv1.Ingress](t, s, ingresses, "kube-system", "muster-dashboard")
		ingress.Annotations["kept"], ingress.Annotations["muster.io/certificate"] = "yes", "other"
		_, err = s.Update(admin, target(ingress, ingress.Name), ingress, false)
		check(err)

		run("b.test")
		ingress, _ = get[*networkingv1.Ingress](t, s, ingresses, "kube-system", "muster-dashboard")
		if ingress.Spec.Rules[0].Host != "b.test" || ingress.Annotations["kept"] != "yes" || ingress.Annotations["muster.io/certificate"] != "company" {
			t.Errorf("the Ingress is %v", ingress)
		}
		before := replica.Store().View().Revision()
		run("b.test")
		if replica.Store().View().Revision() != before {
			t.Error("an unchanged setting caused writes")
		}

		run("")
		for _, target := range []objects.Target{
			target(ingress, ingress.Name), target(slice, slice.Name), target(&corev1.Service{}, "muster-dashboard"), target(&corev1.Secret{}, "muster-dashboard-ca"),
		} {
			if _, err := s.Get(admin, target, ""); !apierrors.IsNotFound(err) {
				t.Errorf("%s/%s was not deleted: %v", target.Kind.Resource, target.Name, err)
			}
		}
	})
}
