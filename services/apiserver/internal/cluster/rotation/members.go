package rotation

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/version"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The roles that prefix member names.
const (
	server            = "server"
	node              = "node"
	scheduler         = "scheduler"
	controllerManager = "controller-manager"
)

// Objects that a rotation also waits for. They can be skipped too, or a user who makes one immutable could
// block a rotation permanently.
const (
	rootCAs      = "kube-root-ca.crt"
	tokenSecrets = "secrets"
)

// maxProblemSize limits a member's reported problem, in bytes.
const maxProblemSize = 400

// report is a member's progress. Its existence shows that the member's version supports rotation.
type report struct {
	Step    uint64 `json:"step"`
	Problem string `json:"problem,omitempty"`
}

func reportKey(member string) *storev1.Key {
	role, name, _ := strings.Cut(member, "/")
	return &storev1.Key{Resource: reportsTable, Namespace: role, Name: name}
}

func reportOf(view state.View, member string) (r report, ok bool) {
	role, name, _ := strings.Cut(member, "/")
	entry, ok := view.Get(state.Key{Resource: reportsTable, Namespace: role, Name: name})
	return r, ok && json.Unmarshal(entry.Value(), &r) == nil
}

// saveReport stores a report if it has changed.
func (s *Service) saveReport(ctx context.Context, view state.View, member string, r report) error {
	r.Problem = clip.Bytes(r.Problem, maxProblemSize)
	if had, ok := reportOf(view, member); ok && had == r {
		return nil
	}
	value, err := json.Marshal(r)
	if err != nil {
		return err
	}
	put := &storev1.Operation{Key: reportKey(member), Action: storev1.Action_ACTION_PUT, Value: value}
	_, err = s.config.Replica.Apply(ctx, &storev1.Transaction{Operations: []*storev1.Operation{put}})
	return err
}

// members returns the servers, the nodes that run Muster's agent, and the standalone components that have
// ever reported. Only their reports reveal the latter.
func members(view state.View, servers []string) []string {
	var all []string
	for _, name := range servers {
		all = append(all, server+"/"+name)
	}
	for entry := range view.List("nodes", "") {
		var n corev1.Node
		if n.Unmarshal(entry.Value()) != nil || version.IsMuster(n.Status.NodeInfo.KubeletVersion) {
			all = append(all, node+"/"+entry.Key.Name)
		}
	}
	for _, role := range []string{scheduler, controllerManager} {
		for entry := range view.List(reportsTable, role) {
			all = append(all, role+"/"+entry.Key.Name)
		}
	}
	slices.Sort(all)
	return all
}

// stragglers are the members that have not confirmed the record's step.
func stragglers(view state.View, r record, members []string) (behind []*rotationv1.Straggler) {
	for _, member := range members {
		if reported, _ := reportOf(view, member); reported.Step != r.Step {
			behind = append(behind, &rotationv1.Straggler{Name: member, Problem: reported.Problem})
		}
	}
	return behind
}

// staleReports returns deletions for the reports of former members, and of standalone components that did not
// take part.
func staleReports(view state.View, members []string, behind []*rotationv1.Straggler) (removals []*storev1.Operation) {
	for entry := range view.List(reportsTable, "") {
		role, member := entry.Key.Namespace, entry.Key.Namespace+"/"+entry.Key.Name
		_, is := slices.BinarySearch(members, member)
		absent := role != server && role != node && slices.ContainsFunc(behind, func(s *rotationv1.Straggler) bool { return s.GetName() == member })
		if !is || absent {
			removals = append(removals, &storev1.Operation{Key: reportKey(member), Action: storev1.Action_ACTION_DELETE})
		}
	}
	return removals
}

// unpublished reports the namespaces whose kube-root-ca.crt lacks the current CA bundle.
func unpublished(view state.View, bundle []byte) (behind []*rotationv1.Straggler) {
	var stale []string
	for namespace := range view.List("namespaces", "") {
		entry, ok := view.Get(state.Key{Resource: "configmaps", Namespace: namespace.Key.Name, Name: rootCAs})
		var ns corev1.Namespace
		if ok && !bytes.Contains(entry.Value(), bundle) && ns.Unmarshal(namespace.Value()) == nil && ns.DeletionTimestamp == nil {
			stale = append(stale, namespace.Key.Name)
		}
	}
	if len(stale) == 0 {
		return nil
	}
	return []*rotationv1.Straggler{{
		Name:    rootCAs,
		Problem: fmt.Sprintf("the controller manager has not yet updated it in %d namespaces, such as %s", len(stale), stale[0]),
	}}
}
