package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/machine/inherit"
	"github.com/musterhq/muster/sdk"
)

const (
	// holdKey is the key of the taint that keeps pods off a node until all machines have joined.
	holdKey   = "muster.io/restoring"
	holdTaint = holdKey + ":" + string(corev1.TaintEffectNoSchedule)
	taintsKey = "register-with-taints"
)

// Hold adds the taint of the restore to the settings of a node that has yet to register.
func Hold(settings map[string]string) {
	own := strings.Split(strings.Trim(settings[taintsKey], "[] "), ",")
	var taints []string
	for _, taint := range own {
		taint = strings.Trim(taint, ` "'`)
		if taint != "" {
			taints = append(taints, taint)
		}
	}
	settings[taintsKey] = strings.Join(append(taints, holdTaint), ",")
}

// release removes the taint from all nodes in one transaction. Nodes with an old name get the old labels and taints in
// the same step, so a repeated command does not undo a later change.
func (r *Restore) release(ctx context.Context, client *sdk.Client, machines []Machine) error {
	for _, m := range machines {
		if err := m.Session.Do(ctx, call(m, "forget_taint", holdTaint)); err != nil {
			return fmt.Errorf("%s: update the configuration: %w", m.Name, err)
		}
	}
	for {
		var changes sdk.Transaction
		for node, err := range sdk.All[*corev1.Node](ctx, client, sdk.ListOptions{}) {
			if err != nil {
				return fmt.Errorf("list nodes: %w", err)
			}
			if slices.ContainsFunc(node.Spec.Taints, isHold) {
				changes.Update(released(node, r.contents.Nodes))
			}
		}
		if changes.Len() == 0 {
			return nil
		}
		_, err := changes.Commit(ctx, client)
		if err != nil && !apierrors.IsConflict(err) {
			return fmt.Errorf("remove the taint %s: %w", holdKey, err)
		}
	}
}

func isHold(taint corev1.Taint) bool { return taint.Key == holdKey }

// released returns a node without the restore's taint, and with what an administrator gave its predecessor.
func released(node *corev1.Node, before []*corev1.Node) *corev1.Node {
	node.Spec.Taints = slices.DeleteFunc(node.Spec.Taints, isHold)
	at := slices.IndexFunc(before, func(old *corev1.Node) bool { return old.Name == node.Name })
	if at < 0 {
		return node
	}
	traits := inherit.Of(before[at])
	for key, value := range traits.Labels {
		if !metav1.HasLabel(node.ObjectMeta, key) {
			metav1.SetMetaDataLabel(&node.ObjectMeta, key, value)
		}
	}
	for _, taint := range traits.Taints {
		present := slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.MatchTaint(&taint) })
		if !present {
			node.Spec.Taints = append(node.Spec.Taints, taint)
		}
	}
	return node
}

// warnOfLostLabels names the labels that pods may select, and that no new node will have.
func (r *Restore) warnOfLostLabels(machines []Machine) {
	for _, node := range r.contents.Nodes {
		if slices.ContainsFunc(machines, func(m Machine) bool { return m.Name == node.Name }) {
			continue
		}
		var lost []string
		pods := r.podsOn(node.Name)
		for _, key := range slices.Sorted(maps.Keys(node.Labels)) {
			selects := func(pod *corev1.Pod) bool { return selectsLabel(pod, key) }
			isPlatform := strings.HasSuffix(key, corev1.LabelOSStable) || strings.HasSuffix(key, corev1.LabelArchStable)
			if !isPlatform && slices.ContainsFunc(pods, selects) {
				lost = append(lost, key+"="+node.Labels[key])
			}
		}
		if len(lost) > 0 {
			r.warn("pods select the lost node %s by its labels %s. To give a machine that node's labels, write MACHINE,name=%[1]s", node.Name, list(lost))
		}
	}
}

func (r *Restore) podsOn(node string) []*corev1.Pod {
	return slices.DeleteFunc(slices.Clone(r.contents.Pods), func(pod *corev1.Pod) bool { return pod.Spec.NodeName != node })
}

// selectsLabel reports whether a pod requires something of a node's label.
func selectsLabel(pod *corev1.Pod, key string) bool {
	if _, ok := pod.Spec.NodeSelector[key]; ok {
		return true
	}
	affinity := pod.Spec.Affinity
	if affinity == nil || affinity.NodeAffinity == nil || affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return false
	}
	for _, term := range affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
		if slices.ContainsFunc(term.MatchExpressions, func(e corev1.NodeSelectorRequirement) bool { return e.Key == key }) {
			return true
		}
	}
	return false
}
