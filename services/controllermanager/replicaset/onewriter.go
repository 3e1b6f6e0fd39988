package replicaset

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/stopfirst"
)

// delaysReplacement reports whether a terminating pod must stop before the set replaces it. An agent orders the pods
// of its node, and the scheduler those of a ReadWriteOnce volume. That leaves storage which several nodes can mount.
func (e eligibility) delaysReplacement(rs *appsv1.ReplicaSet, pod *corev1.Pod) bool {
	d := e.deploymentOf(rs)
	if d == nil || !stopfirst.Deployment(d) {
		return false
	}
	return slices.ContainsFunc(poddata.Of(&pod.Spec), func(l poddata.Location) bool {
		return l.Writable && e.spansNodes(pod.Namespace, l)
	})
}

func (e eligibility) spansNodes(namespace string, l poddata.Location) bool {
	if l.Kind != poddata.Claim {
		return l.Kind == poddata.NFS
	}
	claim, ok := e.claims.Get(namespace, l.Name)
	if !ok {
		return false
	}
	// The scheduler exempts a volume that offers several nodes, whatever its PVC requests.
	modes := slices.Concat(claim.Spec.AccessModes, claim.Status.AccessModes)
	return slices.Contains(modes, corev1.ReadWriteMany) || slices.Contains(modes, corev1.ReadOnlyMany)
}

// stillWrites reports whether a terminating pod keeps its place among the replicas. As in Kubernetes, a pod on a
// failed node is replaced, because the node may never return.
func (o Observed) stillWrites(pod *corev1.Pod) bool {
	return o.DelaysReplacement != nil && o.DelaysReplacement(pod) && o.NodeReady(pod.Spec.NodeName)
}
