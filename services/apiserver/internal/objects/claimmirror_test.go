package objects_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func serviceAt(name, ip string) *corev1.Service {
	return &corev1.Service{Name: name, Namespace: "default", Spec: corev1.ServiceSpec{
		ClusterIP: ip, Ports: []corev1.ServicePort{{Port: 80}},
	}}
}

// addressTarget names an IPAddress.
func addressTarget(t *testing.T, s *objects.Service, name string) objects.Target {
	t.Helper()
	to := target(t, s, "IPAddress", name)
	to.Namespace = ""
	return to
}

// A cluster IP is an IPAddress as long as the Service has it.
func TestAddressesOfServices(t *testing.T) {
	s, _ := objectstest.New(t)
	create(t, s, "Service", serviceAt("web", "10.96.1.1"))
	to := addressTarget(t, s, "10.96.1.1")
	stored, err := s.Get(admin, to, "")
	if err != nil {
		t.Fatal(err)
	}
	ip := decode[*networkingv1.IPAddress](t, stored)
	if ref := ip.Spec.ParentRef; *ref != (networkingv1.ParentReference{Resource: "services", Namespace: "default", Name: "web"}) {
		t.Errorf("it belongs to %+v", ref)
	}
	if ip.Labels[networkingv1.LabelManagedBy] != "ipallocator" || ip.Labels[networkingv1.LabelIPAddressFamily] != "IPv4" || ip.UID == "" || len(ip.ManagedFields) != 1 {
		t.Errorf("metadata: %+v", ip.ObjectMeta)
	}
	if _, err := s.Delete(admin, to, metav1.DeleteOptions{}); !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "belongs to services default/web") {
		t.Errorf("deleted alone: %v", err)
	}
	external := serviceAt("web", "")
	external.Spec = corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "a.example"}
	if _, err := s.Update(admin, target(t, s, "Service", "web"), external, false); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Get(admin, to, ""); !apierrors.IsNotFound(err) {
		t.Errorf("after the Service gave it back: %v", err)
	}
}

// Who makes an IPAddress has it, whether or not a Service wants it at the same time.
func TestReservedAddress(t *testing.T) {
	s, replica := objectstest.New(t)
	reserve := func(name string) error {
		_, err := s.Create(admin, addressTarget(t, s, ""), &networkingv1.IPAddress{Name: name,
			Spec: networkingv1.IPAddressSpec{ParentRef: &networkingv1.ParentReference{Resource: "machines", Name: "m"}}}, false)
		return err
	}
	replica.BeforeApply = func() {
		if err := reserve("10.96.1.1"); err != nil {
			t.Error(err)
		}
	}
	_, err := s.Create(admin, target(t, s, "Service", ""), serviceAt("web", "10.96.1.1"), false)
	if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), "provided IP is already allocated") {
		t.Errorf("reserved meanwhile: %v", err)
	}
	create(t, s, "Service", serviceAt("web", "10.96.1.2"))
	if err := reserve("10.96.1.2"); !apierrors.IsAlreadyExists(err) {
		t.Errorf("an address that a Service has: %v", err)
	}
	if _, err := s.Delete(admin, addressTarget(t, s, "10.96.1.1"), metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	create(t, s, "Service", serviceAt("other", "10.96.1.1"))
}
