package defaults_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/defaults"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// kept is a cluster whose objects are kept.
type kept struct {
	keeper  *defaults.Controller
	objects *objects.Service
	replica *objectstest.Replica
}

func newKept(t *testing.T, hooks ...admission.Hook) *kept {
	t.Helper()
	service, replica := objectstest.NewWith(t, objectstest.NewReplica(), hooks...)
	keeper, err := defaults.New(defaults.Config{
		Objects: service, Store: replica.Store(), Name: "s1", Leading: func() bool { return true }, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	k := &kept{keeper, service, replica}
	if len(hooks) == 0 {
		k.settle(t)
	}
	return k
}

// settle has the keeper look until nothing changes any more.
func (k *kept) settle(t *testing.T) {
	t.Helper()
	for range 10 {
		before := k.replica.Store().View().Revision()
		if err := k.keeper.Reconcile(t.Context()); err != nil {
			t.Fatal(err)
		}
		if k.replica.Store().View().Revision() == before {
			return
		}
	}
	t.Fatal("the keeper does not come to an end")
}

func (k *kept) do(t *testing.T, c objects.Change, of registry.Object) {
	t.Helper()
	c.Target.Kind, _ = k.objects.Kinds().Of(of)
	if c.Create == nil {
		c.Target.Name = of.GetName()
	}
	if _, err := k.objects.Transact(objectstest.As(pki.AdminIdentity()), []objects.Change{c}, false); err != nil {
		t.Fatal(err)
	}
	k.settle(t)
}

func (k *kept) schema(t *testing.T, name string) *flowcontrolv1.FlowSchema {
	t.Helper()
	s := &flowcontrolv1.FlowSchema{Name: name}
	kind, _ := k.objects.Kinds().Of(s)
	stored, err := k.objects.Get(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: kind, Name: name}, "")
	if err != nil {
		return nil
	}
	obj, err := stored.Decode()
	if err != nil {
		t.Fatal(err)
	}
	return obj.(*flowcontrolv1.FlowSchema)
}

func dangling(s *flowcontrolv1.FlowSchema) string {
	var out []string
	for _, c := range s.Status.Conditions {
		out = append(out, fmt.Sprint(c.Type, " ", c.Status, " ", c.Reason))
	}
	return strings.Join(out, ", ")
}

func TestDefaultsAreKept(t *testing.T) {
	k := newKept(t)
	var names []string
	for e := range k.replica.Store().View().List("flowschemas.flowcontrol.apiserver.k8s.io", "") {
		names = append(names, e.Key.Name)
		if s := k.schema(t, e.Key.Name); dangling(s) != "Dangling False Found" || s.Annotations[flowcontrolv1.AutoUpdateAnnotationKey] != "true" {
			t.Errorf("%s: %s, %v", s.Name, dangling(s), s.Annotations)
		}
	}
	if want := strings.Fields(`catch-all exempt global-default kube-controller-manager kube-scheduler kube-system-service-accounts probes
		service-accounts system-leader-election system-node-high system-nodes`); !slices.Equal(names, want) {
		t.Errorf("there are %v", names)
	}

	s := k.schema(t, "global-default")
	s.Spec.MatchingPrecedence = 9000
	k.do(t, objects.Change{Update: s}, s)
	if got := k.schema(t, s.Name).Spec.MatchingPrecedence; got != 9900 {
		t.Errorf("a changed default has %d", got)
	}
	s = k.schema(t, s.Name)
	s.Annotations[flowcontrolv1.AutoUpdateAnnotationKey], s.Spec.MatchingPrecedence = "false", 9000
	k.do(t, objects.Change{Update: s}, s)
	if got := k.schema(t, s.Name).Spec.MatchingPrecedence; got != 9000 {
		t.Errorf("one that is not to be updated has %d", got)
	}
	k.do(t, objects.Change{Delete: &metav1.DeleteOptions{}}, s)
	s = k.schema(t, s.Name)
	if s == nil || s.Spec.MatchingPrecedence != 9900 {
		t.Errorf("a deleted one came back as %v", s)
	}

	old := k.schema(t, "service-accounts")
	old.ObjectMeta = metav1.ObjectMeta{Name: "of-an-older-version", Annotations: old.Annotations}
	k.do(t, objects.Change{Create: old}, old)
	if k.schema(t, old.Name) != nil {
		t.Error("what was a default once is still there")
	}
}

// The shares of the level exempt may be changed.
func TestExemptKeepsItsShares(t *testing.T) {
	k := newKept(t)
	l := &flowcontrolv1.PriorityLevelConfiguration{
		Name: "exempt", Annotations: map[string]string{flowcontrolv1.AutoUpdateAnnotationKey: "true"},
		Spec: flowcontrolv1.PriorityLevelConfigurationSpec{Type: flowcontrolv1.PriorityLevelEnablementExempt, Exempt: &flowcontrolv1.ExemptPriorityLevelConfiguration{
			NominalConcurrencyShares: new(int32(7)), LendablePercent: new(int32(50)),
		}},
	}
	k.do(t, objects.Change{Update: l}, l)
	e := slices.Collect(k.replica.Store().View().List("prioritylevelconfigurations.flowcontrol.apiserver.k8s.io", ""))[1]
	var got flowcontrolv1.PriorityLevelConfiguration
	if err := got.Unmarshal(e.Value()); err != nil || got.Name != "exempt" || *got.Spec.Exempt.NominalConcurrencyShares != 7 {
		t.Errorf("%v, %v", got, err)
	}
}

func TestDangling(t *testing.T) {
	k := newKept(t)
	s := k.schema(t, "global-default")
	s.ObjectMeta = metav1.ObjectMeta{Name: "mine"}
	s.Spec.PriorityLevelConfiguration.Name = "missing"
	k.do(t, objects.Change{Create: s}, s)
	if got := dangling(k.schema(t, "mine")); got != "Dangling True NotFound" {
		t.Error(got)
	}
	l := &flowcontrolv1.PriorityLevelConfiguration{Name: "missing", Spec: flowcontrolv1.PriorityLevelConfigurationSpec{
		Type: flowcontrolv1.PriorityLevelEnablementLimited, Limited: &flowcontrolv1.LimitedPriorityLevelConfiguration{
			LimitResponse: flowcontrolv1.LimitResponse{Type: flowcontrolv1.LimitResponseTypeReject},
		},
	}}
	k.do(t, objects.Change{Create: l}, l)
	if got := dangling(k.schema(t, "mine")); got != "Dangling False Found" {
		t.Error(got)
	}
	k.do(t, objects.Change{Delete: &metav1.DeleteOptions{}}, l)
	if got := dangling(k.schema(t, "mine")); got != "Dangling True NotFound" {
		t.Error(got)
	}
}

// picky is a policy of a user's that lets no schema for probes be.
type picky struct{}

func (picky) Defined(admission.View) bool                     { return true }
func (picky) Admit(context.Context, *admission.Request) error { return nil }
func (picky) Check(_ context.Context, r *admission.Request) error {
	if r.Object.GetName() == "probes" {
		return apierrors.NewForbidden(flowcontrolv1.Resource("flowschemas"), "probes", errors.New("not here"))
	}
	return nil
}

// What somebody refuses does not hold up the other objects.
func TestRefusedDefaultIsLeftOut(t *testing.T) {
	k := newKept(t, picky{})
	for range 3 {
		if err := k.keeper.Reconcile(t.Context()); !apierrors.IsForbidden(err) {
			t.Errorf("got %v", err)
		}
	}
	if k.schema(t, "probes") != nil {
		t.Error("what was refused is there")
	}
	for _, name := range []string{"catch-all", "system-nodes"} {
		if s := k.schema(t, name); s == nil || dangling(s) != "Dangling False Found" {
			t.Errorf("%s: %v", name, s)
		}
	}
}
