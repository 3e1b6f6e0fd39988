package bootstrap_test

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/bootstrap"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// A range that people add gives addresses until it is deleted, and is there until all are back.
func TestAdditionalServiceCIDR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, replica := objectstest.New(t)
		admin := objectstest.As(pki.AdminIdentity())
		keeper, err := bootstrap.New(bootstrap.Config{
			Objects: s, Name: "s1", ServiceCIDRs: []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12")}, Logger: slog.New(slog.DiscardHandler),
			Addresses: func() []netip.AddrPort { return nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- keeper.Run(ctx) }()
		to := func(obj registry.Object) objects.Target {
			k, _ := s.Kinds().Of(obj)
			return objects.Target{Kind: k, Namespace: obj.GetNamespace(), Name: obj.GetName()}
		}
		node := &corev1.Node{Name: "n", Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.7"}}}}
		if _, err := s.Create(admin, objects.Target{Kind: to(node).Kind}, node, false); err != nil {
			t.Fatal(err)
		}
		add := func(name string, cidr string) error {
			obj := &networkingv1.ServiceCIDR{Name: name, Spec: networkingv1.ServiceCIDRSpec{CIDRs: []string{cidr}}}
			_, err := s.Create(admin, objects.Target{Kind: to(obj).Kind}, obj, false)
			return err
		}
		if err := add("nodes", "192.0.2.0/24"); !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), "address of node n") {
			t.Errorf("the nodes' own range: %v", err)
		}
		service := func(name, ip string) *corev1.Service {
			return &corev1.Service{Namespace: "default", Name: name, Spec: corev1.ServiceSpec{ClusterIP: ip, Ports: []corev1.ServicePort{{Port: 80}}}}
		}
		if err := add("further", "203.0.113.0/24"); err != nil {
			t.Fatal(err)
		}
		first := service("first", "203.0.113.7")
		if _, err := s.Create(admin, objects.Target{Kind: to(first).Kind}, first, false); err != nil {
			t.Fatal(err)
		}
		further := to(&networkingv1.ServiceCIDR{Name: "further"})
		synctest.Wait() // The hook runs once, so the controller's first writes must not trigger it.
		// The ServiceCIDR is deleted after a Service's address has been allocated, and before that is committed.
		replica.BeforeApply = func() {
			if _, err := s.Delete(admin, further, metav1.DeleteOptions{}); err != nil {
				t.Error(err)
			}
		}
		if _, err := s.Create(admin, objects.Target{Kind: to(first).Kind}, service("late", "203.0.113.8"), false); !apierrors.IsInvalid(err) {
			t.Errorf("an address of a range that is deleted: %v", err)
		}
		time.Sleep(5 * time.Second)
		got, _ := get[*networkingv1.ServiceCIDR](t, s, networkingv1.SchemeGroupVersion.WithKind("ServiceCIDR"), "", "further")
		if ready := meta.FindStatusCondition(got.Status.Conditions, "Ready"); ready == nil || ready.Status != "False" || ready.Reason != "Terminating" {
			t.Errorf("while a Service has an address of it: %+v", got.Status)
		}
		if _, err := s.Delete(admin, to(first), metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if _, err := s.Get(admin, further, ""); !apierrors.IsNotFound(err) {
			t.Errorf("after the last address is back: %v", err)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
