package objects_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// An import of a volume keeps device files only at the level privileged.
func TestSecurityLevelDependsOnTheCallerOnlyWithoutALabel(t *testing.T) {
	s, _ := objectstest.New(t)
	admin, user := objectstest.As(pki.AdminIdentity()), objectstest.As(pki.Identity{User: "ann"})
	namespaces, _ := s.Kinds().Of(&corev1.Namespace{})
	pods, _ := s.Kinds().Of(&corev1.Pod{})
	for _, c := range []struct{ label, ofAdmin, ofUser string }{
		{"", "privileged", "baseline"},
		{"privileged", "privileged", "privileged"},
		{"restricted", "restricted", "restricted"},
	} {
		namespace := &corev1.Namespace{Name: "ns" + c.label}
		if c.label != "" {
			namespace.Labels = map[string]string{"pod-security.kubernetes.io/enforce": c.label}
		}
		if _, err := s.Create(admin, objects.Target{Kind: namespaces}, namespace, false); err != nil {
			t.Fatal(err)
		}
		ofAdmin, adminErr := s.SecurityLevel(admin, objects.Target{Kind: pods, Namespace: "ns" + c.label})
		ofUser, userErr := s.SecurityLevel(user, objects.Target{Kind: pods, Namespace: "ns" + c.label})
		if ofAdmin != c.ofAdmin || ofUser != c.ofUser {
			t.Errorf("%+v: got %q (%v) and %q (%v)", c, ofAdmin, adminErr, ofUser, userErr)
		}
	}
}
