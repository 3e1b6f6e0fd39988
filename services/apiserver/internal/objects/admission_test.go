package objects_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// stages is a hook for one resource, with a function for each stage of admission.
type stages struct {
	resource         string
	mutate, validate func(*admission.Request) error
}

func (s *stages) Defined(admission.View) bool { return true }

func (s *stages) Admit(_ context.Context, r *admission.Request) error { return s.call(s.mutate, r) }

func (s *stages) Check(_ context.Context, r *admission.Request) error { return s.call(s.validate, r) }

func (s *stages) call(stage func(*admission.Request) error, r *admission.Request) error {
	if stage == nil || r.Kind.Resource != s.resource {
		return nil
	}
	return stage(r)
}

// systemFields lists the system fields that a stage of admission sees.
func systemFields(r *admission.Request) string {
	var set []string
	for name, isSet := range map[string]bool{
		"request.name": r.Attributes().GetName() != "", "name": r.Object.GetName() != "", "uid": r.Object.GetUID() != "",
		"created": !r.Object.GetCreationTimestamp().Time.IsZero(), "deleted": r.Object.GetDeletionTimestamp() != nil,
	} {
		if isSet {
			set = append(set, name)
		}
	}
	slices.Sort(set)
	return strings.Join(set, " ")
}

func TestSystemFieldsFollowMutatingAdmission(t *testing.T) {
	var mutating, validating string
	hook := &stages{resource: "leases", validate: func(r *admission.Request) error {
		validating = systemFields(r)
		return nil
	}, mutate: func(r *admission.Request) error {
		if r.Object.GetGenerateName() == "team-" {
			return nil
		}
		mutating = systemFields(r)
		changed := r.Object.DeepCopyObject().(registry.Object)
		changed.SetGenerateName("team-")
		changed.SetUID("forged")
		return r.Replace(r.Kind, changed)
	}}
	s, _ := objectstest.NewWith(t, objectstest.NewReplica(), hook)
	sent := func(name string) registry.Object {
		obj := target(t, s, "Lease", "").Kind.New()
		obj.SetName(name)
		obj.SetGenerateName("mine-")
		obj.SetCreationTimestamp(metav1.Now())
		obj.SetDeletionTimestamp(new(metav1.Now()))
		return obj
	}
	for _, test := range []struct {
		verb, name, mutating string
		write                func() (objects.Stored, error)
	}{
		{"create", "team-", "", func() (objects.Stored, error) { return s.Create(admin, target(t, s, "Lease", ""), sent(""), false) }},
		{"update", "a", "name request.name", func() (objects.Stored, error) { return s.Update(admin, target(t, s, "Lease", "a"), sent("a"), false) }},
		{"apply", "b", "name request.name", func() (objects.Stored, error) {
			return s.Patch(admin, target(t, s, "Lease", "b"), objects.Patch{Type: apply, Data: []byte(`{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: b}}`)}, false)
		}},
	} {
		stored, err := test.write()
		if err != nil {
			t.Fatalf("%s: %v", test.verb, err)
		}
		if want := "created name request.name uid"; mutating != test.mutating || validating != want {
			t.Errorf("%s: mutating admission saw %q, want %q; validating admission saw %q, want %q", test.verb, mutating, test.mutating, validating, want)
		}
		if obj := decode[registry.Object](t, stored); !strings.HasPrefix(obj.GetName(), test.name) || obj.GetUID() == "forged" {
			t.Errorf("%s: stored as %q with UID %q", test.verb, obj.GetName(), obj.GetUID())
		}
	}
}

func TestDefaultAccountPassesAdmission(t *testing.T) {
	webhook := &oracle{}
	for name, test := range map[string]struct {
		mutate func(*admission.Request) error
		want   string // the account's label, or that there is no account
	}{
		"a mutating policy": {want: "system:serviceaccount:kube-system:service-account-controller", mutate: func(r *admission.Request) error {
			r.Object.SetAnnotations(map[string]string{"by": r.Attributes().GetUserInfo().GetName()})
			return nil
		}},
		"a denying policy": {want: "no account", mutate: func(r *admission.Request) error { return r.Forbidden(errors.New("no")) }},
		"a webhook":        {want: "no account", mutate: func(r *admission.Request) error { return &question{webhook, r.CallCache, "account"} }},
	} {
		s, _ := objectstest.NewWith(t, objectstest.NewReplica(), &stages{resource: "serviceaccounts", mutate: test.mutate})
		got := "no account"
		if stored, err := s.Get(admin, target(t, s, "sa", "default"), ""); err == nil {
			got = decode[registry.Object](t, stored).GetAnnotations()["by"]
		}
		if got != test.want {
			t.Errorf("with %s: %s, want %s", name, got, test.want)
		}
	}
	if webhook.asked.Load() > 0 {
		t.Error("a webhook was called before the namespace existed")
	}
}

func TestPodWaitsForDefaultAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := objectstest.New(t)
		if _, err := s.Delete(admin, target(t, s, "sa", "default"), metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Create(admin, target(t, s, "Pod", ""), labelledPod("p", nil), false); !apierrors.IsForbidden(err) {
			t.Errorf("without an account: %v", err)
		}
		time.AfterFunc(time.Second, func() { create(t, s, "sa", &corev1.ServiceAccount{Name: "default"}) })
		create(t, s, "Pod", labelledPod("p", nil))
	})
}

// Only the CRD's own cleanup bypasses admission, and only while the CRD is terminating.
func TestCRDCleanupBypassesAdmission(t *testing.T) {
	hook := &stages{resource: "ships"}
	s, _ := objectstest.NewWith(t, objectstest.NewReplica(), hook)
	define(t, s, ships)
	create(t, s, "sh", ship(t, s, "a", `name: Anna`))
	hook.validate = func(*admission.Request) error { return apierrors.NewInternalError(errors.New("the webhook is gone")) }
	manager := access.User{Name: pki.UserControllerManager}
	remove := func(ctx context.Context) error {
		_, err := s.Delete(ctx, target(t, s, "sh", "a"), metav1.DeleteOptions{})
		return err
	}
	if remove(access.WithUser(t.Context(), manager)) == nil {
		t.Fatal("admission was bypassed before the CRD was deleted")
	}
	if _, err := s.Delete(admin, target(t, s, "crd", "ships.example.com"), metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if remove(admin) == nil {
		t.Fatal("an administrator bypassed admission")
	}
	if err := remove(access.WithUser(t.Context(), manager)); err != nil {
		t.Error(err)
	}
}

// A transaction allows nothing that its operations could not do one by one.
func TestTransactionGrantsNothing(t *testing.T) {
	s, replica := objectstest.NewWith(t, objectstest.NewReplica(), &stages{resource: "configmaps", validate: func(r *admission.Request) error {
		if r.Name == "denied" {
			return r.Forbidden(errors.New("no"))
		}
		return nil
	}})
	meta := metav1.ObjectMeta{Name: "ann"}
	create(t, s, "Role", &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{Verbs: []string{"create"}, APIGroups: []string{""}, Resources: []string{"configmaps"}}}})
	create(t, s, "RoleBinding", &rbacv1.RoleBinding{ObjectMeta: meta, Subjects: []rbacv1.Subject{{Kind: "User", Name: "ann"}}, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: "ann"}})
	put(t, s, "quota", `{metadata: {name: q}, spec: {hard: {configmaps: "2"}}}`)
	maps := func(names ...string) (changes []objects.Change) {
		for _, name := range names {
			changes = append(changes, objects.Change{Target: target(t, s, "cm", ""), Create: configMap(name, nil)})
		}
		return changes
	}
	before := replica.Store().View().Revision()
	for want, changes := range map[string][]objects.Change{
		`cannot create resource "secrets"`: append(maps("a"), objects.Change{Target: target(t, s, "Secret", ""), Create: &corev1.Secret{ObjectMeta: meta}}),
		`"denied" is forbidden: no`:        maps("a", "denied"),
		"exceeded quota":                   maps("a", "b", "c"),
	} {
		if _, err := s.Transact(objectstest.As(pki.Identity{User: "ann"}), changes, false); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if replica.Store().View().Revision() != before {
		t.Error("a rejected transaction stored something")
	}
}

func TestPlanningStopsWhenTheClientHasGone(t *testing.T) {
	ctx, cancel := context.WithCancel(admin)
	planned := 0
	s, _ := objectstest.NewWith(t, objectstest.NewReplica(), &stages{resource: "configmaps", validate: func(*admission.Request) error {
		planned++
		cancel()
		return nil
	}})
	var changes []objects.Change
	for i := range 10 {
		changes = append(changes, objects.Change{Target: target(t, s, "cm", ""), Create: configMap(fmt.Sprint("m", i), nil)})
	}
	if _, err := s.Transact(ctx, changes, false); !errors.Is(err, context.Canceled) || planned != 1 {
		t.Errorf("planned %d operations, and ended with %v", planned, err)
	}
}
