package daemonset

import (
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/rollout"
)

// crowdedRecord is the length from which a record drops removed nodes. Until then, a node can rejoin with its data.
const crowdedRecord = 500

// finishedWork returns the set's record, updated with the pods of its template. After a restart, old revisions have
// such pods too.
func finishedWork(o Observed, old []*appsv1.ControllerRevision) completion.Record {
	record := completion.Of(o.Set)
	if !completion.Applies(&o.Set.Spec.Template.ObjectMeta) {
		return record
	}
	byNode := map[string][]*corev1.Pod{}
	for _, node := range o.Nodes {
		byNode[node.Name] = nil
	}
	hash := completion.Hash(&o.Set.Spec.Template)
	sameWork := map[string]bool{}
	for _, revision := range old {
		template, err := rollout.TemplateOf(revision)
		sameWork[revision.Labels[hashLabel]] = err == nil && completion.Hash(template) == hash
	}
	d := decision{Observed: o}
	for _, pod := range o.Pods {
		if !d.updated(pod) && !sameWork[pod.Labels[hashLabel]] {
			continue
		}
		// A pending creation has no UID, and lacks the status that it inherits.
		if pods, exists := byNode[nodeOf(pod)]; exists && pod.UID != "" {
			byNode[nodeOf(pod)] = append(pods, pod)
		}
	}
	if len(record) >= crowdedRecord {
		record = slices.DeleteFunc(record, func(run completion.Run) bool {
			_, exists := byNode[run.Node]
			return !exists
		})
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		record = record.Observe(hash, node, 1, byNode[node])
	}
	return record
}

// handOverFinished keeps a new pod from repeating the work that has finished on its node.
func handOverFinished(runs completion.Record, pod *corev1.Pod) {
	for _, run := range runs {
		if run.Node == nodeOf(pod) {
			run.HandOver(pod)
		}
	}
}
