package bootstrap_test

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/bootstrap"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/catalog"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

func get[T registry.Object](t *testing.T, s *objects.Service, gvk schema.GroupVersionKind, namespace, name string) (T, objects.Stored) {
	t.Helper()
	k, _ := s.Kinds().ByKind(gvk)
	stored, err := s.Get(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: k, Namespace: namespace, Name: name}, "")
	if err != nil {
		t.Fatal(err)
	}
	obj, err := stored.Decode()
	if err != nil {
		t.Fatal(err)
	}
	return obj.(T), stored
}

// The objects are there, follow the servers' addresses, and cost nothing when
// nothing changes.
func TestController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, replica := objectstest.New(t)
		var leading atomic.Bool
		leading.Store(true)
		var addresses atomic.Value
		addresses.Store([]netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:6443")})
		keeper, err := bootstrap.New(bootstrap.Config{
			Objects: s, Name: "s1", ServiceCIDRs: []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12")}, Logger: slog.New(slog.DiscardHandler),
			Addresses: func() []netip.AddrPort { return addresses.Load().([]netip.AddrPort) },
			Leading:   leading.Load,
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- keeper.Run(ctx) }()
		<-keeper.Done()
		service := corev1.SchemeGroupVersion.WithKind("Service")
		if api, _ := get[*corev1.Service](t, s, service, "default", "kubernetes"); api.Spec.ClusterIP != "10.96.0.1" {
			t.Errorf("kubernetes at %s", api.Spec.ClusterIP)
		}
		dns, _ := get[*corev1.Service](t, s, service, "kube-system", "kube-dns")
		if dns.Spec.ClusterIP != "10.96.0.10" {
			t.Errorf("kube-dns at %s", dns.Spec.ClusterIP)
		}
		const proxy = "service.kubernetes.io/service-proxy-name"
		delete(dns.Labels, proxy) // as servers of before made it
		kind, _ := s.Kinds().ByKind(service)
		if _, err := s.Update(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: kind, Namespace: "kube-system", Name: "kube-dns"}, dns, false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if dns, _ := get[*corev1.Service](t, s, service, "kube-system", "kube-dns"); dns.Labels[proxy] == "" || dns.Labels["k8s-app"] != "kube-dns" {
			t.Errorf("kube-dns is left to proxies that know no endpoints: %v", dns.Labels)
		}
		cidr, _ := get[*networkingv1.ServiceCIDR](t, s, networkingv1.SchemeGroupVersion.WithKind("ServiceCIDR"), "", "kubernetes")
		if !slices.Equal(cidr.Spec.CIDRs, []string{"10.96.0.0/12"}) || !meta.IsStatusConditionTrue(cidr.Status.Conditions, "Ready") {
			t.Errorf("ServiceCIDR %+v", cidr)
		}
		class, _ := get[*schedulingv1.PriorityClass](t, s, schedulingv1.SchemeGroupVersion.WithKind("PriorityClass"), "", "system-node-critical")
		if class.Value != 2000001000 || *class.PreemptionPolicy != corev1.PreemptLowerPriority {
			t.Errorf("PriorityClass %+v", class)
		}
		before := replica.Store().View().Revision()
		time.Sleep(time.Minute)
		if after := replica.Store().View().Revision(); after != before {
			t.Errorf("an idle minute raised the revision from %d to %d", before, after)
		}
		addresses.Store([]netip.AddrPort{netip.MustParseAddrPort("192.0.2.3:6443"), netip.MustParseAddrPort("192.0.2.2:6443")})
		time.Sleep(time.Minute)
		slice, _ := get[*discoveryv1.EndpointSlice](t, s, discoveryv1.SchemeGroupVersion.WithKind("EndpointSlice"), "default", "kubernetes")
		if len(slice.Endpoints) != 2 || slice.Endpoints[0].Addresses[0] != "192.0.2.2" || *slice.Ports[0].Port != 6443 {
			t.Errorf("slice: %+v", slice)
		}
		endpoints, _ := get[*corev1.Endpoints](t, s, corev1.SchemeGroupVersion.WithKind("Endpoints"), "default", "kubernetes")
		if len(endpoints.Subsets) != 1 || len(endpoints.Subsets[0].Addresses) != 2 {
			t.Errorf("endpoints: %+v", endpoints)
		}
		kind, _ = s.Kinds().Of(slice)
		slice.Endpoints = nil
		if _, err := s.Update(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: kind, Namespace: "default", Name: "kubernetes"}, slice, false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		slice, _ = get[*discoveryv1.EndpointSlice](t, s, kind.GVK, "default", "kubernetes")
		if len(slice.Endpoints) != 2 {
			t.Errorf("an edited EndpointSlice was not restored: %+v", slice)
		}
		synctest.Wait() // A pass that began at this instant has already seen that the server leads.
		leading.Store(false)
		before = replica.Store().View().Revision()
		addresses.Store([]netip.AddrPort{netip.MustParseAddrPort("192.0.2.9:6443")})
		time.Sleep(time.Minute)
		if after := replica.Store().View().Revision(); after != before {
			t.Error("a server that does not lead wrote what it knows of the others")
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// The ranges that kubectl shows are those of today, after the cluster has got a second family.
func TestServiceCIDRGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, replica := objectstest.New(t)
		both := []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12"), netip.MustParsePrefix("fd00:10:96::/112")}
		for _, ranges := range [][]netip.Prefix{both[:1], both, both} {
			s, err := objects.New(objects.Config{Kinds: catalog.New(registry.Options{ServiceCIDRs: ranges}), Define: customresource.Decoder(nil), Replica: replica})
			if err != nil {
				t.Fatal(err)
			}
			keeper, err := bootstrap.New(bootstrap.Config{
				Objects: s, Name: "s1", ServiceCIDRs: ranges, Logger: slog.New(slog.DiscardHandler), Addresses: func() []netip.AddrPort { return nil },
			})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() { done <- keeper.Run(ctx) }()
			<-keeper.Done()
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
			got, _ := get[*networkingv1.ServiceCIDR](t, s, networkingv1.SchemeGroupVersion.WithKind("ServiceCIDR"), "", "kubernetes")
			if len(got.Spec.CIDRs) != len(ranges) || !meta.IsStatusConditionTrue(got.Status.Conditions, "Ready") {
				t.Errorf("with %v it has %+v", ranges, got)
			}
		}
	})
}

// The servers of aggregated APIs are told whom to believe, and of other authorities after a backup
// was restored.
func TestAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := objectstest.New(t)
		for _, name := range []string{"old", "restored"} {
			ca, err := pki.NewCA(name)
			if err != nil {
				t.Fatal(err)
			}
			front, err := ca.FrontProxy()
			if err != nil {
				t.Fatal(err)
			}
			keeper, err := bootstrap.New(bootstrap.Config{
				Objects: s, Name: "s1", ServiceCIDRs: []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12")}, Logger: slog.New(slog.DiscardHandler),
				Addresses: func() []netip.AddrPort { return nil }, Authority: ca,
			})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() { done <- keeper.Run(ctx) }()
			<-keeper.Done()
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
			told, _ := get[*corev1.ConfigMap](t, s, corev1.SchemeGroupVersion.WithKind("ConfigMap"), "kube-system", "extension-apiserver-authentication")
			if told.Data["client-ca-file"] != string(ca.CertificatePEM()) || told.Data["requestheader-client-ca-file"] != string(front.CertificatePEM()) {
				t.Errorf("%s: %v", name, told.Data)
			}
		}
	})
}
