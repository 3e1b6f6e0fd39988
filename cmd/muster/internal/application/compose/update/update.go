// Package update has the inputs that the steps of `up` share: the cluster as it was, and the plan.
package update

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/once"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/scope"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workstation"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// Update is what one `up` has read and planned. Each translation replaces the plan.
type Update struct {
	scope.Scope
	Report *report.Output
	// Once reports what a project needs to hear only once.
	Once *once.Log
	// Local is nil in a cluster.
	Local *workstation.Machine
	File  *types.Project

	View *watched.View
	// Before is the namespace at the start.
	Before watched.Snapshot
	Began  time.Time
	// Nodes is nil if the user may not list them.
	Nodes []*corev1.Node
	// NewNamespace is true if the namespace must be created.
	NewNamespace bool

	Plan *translate.Plan
	// Manifests has all objects of the plan. Objects and Units are those of the selected services.
	Manifests map[watched.Key]txn.Manifest
	Objects   []txn.Manifest
	Units     []*unit.Unit
}

// NodeNamed returns a node, or nil.
func (up *Update) NodeNamed(name string) *corev1.Node {
	if i := slices.IndexFunc(up.Nodes, func(n *corev1.Node) bool { return n.Name == name }); i >= 0 {
		return up.Nodes[i]
	}
	return nil
}

// LivePods returns the pods that run a unit's services now, oldest first. Pods that have ended count only if no other
// pod exists, because an evicted pod stays alongside the pod that has the current data.
func (up *Update) LivePods(u *unit.Unit) (pods []*corev1.Pod) {
	s := up.View.Now()
	if live := s.Get(watched.KeyOf(u.Workload)); live != nil {
		pods = workload.Pods(s, live)
	}
	for _, old := range u.Predecessors {
		pods = append(pods, workload.Pods(s, old.Workload)...)
	}
	if slices.ContainsFunc(pods, podstate.Active) {
		return slices.DeleteFunc(pods, func(pod *corev1.Pod) bool { return !podstate.Active(pod) })
	}
	return slices.DeleteFunc(pods, workload.Terminating)
}

// LivePlace returns where a service's pod has the files of a VOLUME, unless they are in a temporary directory.
func (up *Update) LivePlace(u *unit.Unit, svc workload.Service, path string) (imagevolume.Place, bool) {
	pods := up.LivePods(u)
	if len(pods) == 0 || slices.Contains(imagevolume.Temporary(workload.Status(pods[0], svc.Container)), path) {
		return imagevolume.Place{}, false
	}
	return imagevolume.Locate(&pods[0].Spec, workload.Container(&pods[0].Spec, svc.Container), path)
}

// NamespaceObject returns the Namespace to create.
func (up *Update) NamespaceObject() *corev1.Namespace {
	return &corev1.Namespace{Name: up.Namespace}
}

// CreateNamespace creates the namespace if it is new.
func (up *Update) CreateNamespace(ctx context.Context) error {
	if !up.NewNamespace {
		return nil
	}
	up.NewNamespace = false
	_, err := sdk.Create(ctx, up.API, up.NamespaceObject())
	return txn.Ignore(err, apierrors.IsAlreadyExists)
}

// SelectedSpecs returns the JSON of the specs that this command applies.
func (up *Update) SelectedSpecs() string {
	var specs strings.Builder
	for _, u := range up.Units {
		specs.WriteString(prune.References(u.Workload))
	}
	for _, m := range up.Objects {
		specs.WriteString(txn.JSON(m.Fields.Object["spec"]))
	}
	return specs.String()
}

// Volumes returns the volumes of the selected services.
func (up *Update) Volumes() []translate.Volume {
	selected := unit.ByService(up.Units)
	return slices.DeleteFunc(slices.Clone(up.Plan.Volumes), func(v translate.Volume) bool {
		return !slices.ContainsFunc(v.Services, func(name string) bool { return selected[name] != nil })
	})
}
