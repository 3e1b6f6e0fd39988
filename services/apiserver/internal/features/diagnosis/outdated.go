package diagnosis

import (
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/level"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// versionRules finds the nodes and proxies that run an older version.
type versionRules struct{ *scan }

// run reports the nodes and proxies whose version is too old for the cluster. raft may be nil.
func (s *versionRules) run(raft *clusterv1.ListMembersResponse) {
	if s.namespace == "" {
		s.outdatedNodes(raft.GetLevel())
	}
	s.outdatedProxies()
}

// outdatedNodes reports the nodes below level.Floor or the cluster's feature level, which is 0 if unknown. The level
// cannot prevent such nodes, because it rises with the servers alone.
func (s *versionRules) outdatedNodes(current uint32) {
	names := s.nodesBelow(max(current, level.Floor))
	if len(names) == 0 {
		return
	}
	var effects []string
	if unsupported := s.nodesBelow(level.Floor); len(unsupported) > 0 {
		effects = append(effects, fmt.Sprintf("Versions before %s are not supported, so no new pods are scheduled to %s.",
			level.FloorRelease, advice.Enumerate(unsupported)))
	}
	if current >= level.NetworkSettings {
		effects = append(effects, "Below feature level 7, a node ignores the settings overlay and trusted-networks, and accepts pod traffic from any host.")
	}
	title := "Node " + names[0] + " runs an older version of Muster"
	if len(names) > 1 {
		title = "Nodes " + advice.Enumerate(names) + " run an older version of Muster"
	}
	p := s.report(&problem{id: "NodeOutdated", cause: finding.NodeOutdated, subject: ref{kind: nodes, name: names[0]},
		title: title, explanation: strings.Join(effects, " "), command: forAdmin("muster upgrade status"),
		next: "Upgrade or remove every older node. Until then, the ingress proxies of upgraded nodes may be outdated too."})
	for _, name := range names {
		s.blame(p, ref{kind: nodes, name: name})
	}
}

// nodesBelow returns the nodes whose agents do not support a feature level.
func (s *versionRules) nodesBelow(required uint32) (names []string) {
	for item := range s.source.Items(nodes.resource, "") {
		if node := item.Summary(); node.Level > 0 && node.Level < required {
			names = append(names, node.Name)
		}
	}
	return names
}

// outdatedProxies reports the ingress proxies that were not replaced after their node's upgrade.
func (s *versionRules) outdatedProxies() {
	if s.namespace != "" && s.namespace != ingressconfig.Namespace {
		return
	}
	for set := range each[appsv1.DaemonSet](s.scan, daemonSets, ingressconfig.Namespace) {
		since := modified(set)
		if set.Status.UpdatedNumberScheduled >= set.Status.DesiredNumberScheduled || !s.past(since, longGrace) {
			continue
		}
		var names []string
		for pod := range each[corev1.Pod](s.scan, pods, ingressconfig.Namespace) {
			if metav1.IsControlledBy(pod, set) && s.predatesAgent(pod, set) {
				names = append(names, pod.Spec.NodeName)
			}
		}
		if len(names) > 0 {
			s.report(&problem{cause: finding.IngressProxyOutdated, subject: daemonSets.of(set), since: since,
				title:       "The ingress proxy on " + advice.Enumerate(names) + " may run another version than its node",
				explanation: "The proxy was not replaced after the upgrade. It may ignore newer settings, such as the weights of canary rollouts.",
				next:        "Find out why the new proxy pods do not become ready.", command: daemonSets.of(set).describe()})
		}
	}
}

// predatesAgent reports whether a proxy may have been created before its node's agent had the current version. A proxy
// from the middle of an upgrade lists both versions, and runs either.
func (s *versionRules) predatesAgent(pod *corev1.Pod, set *appsv1.DaemonSet) bool {
	versions, known := pod.Annotations[ingressconfig.VersionsAnnotation]
	node, _ := get[corev1.Node](s.scan, ref{kind: nodes, name: pod.Spec.NodeName})
	if !known || node == nil || pod.DeletionTimestamp != nil {
		return false
	}
	return versions != node.Status.NodeInfo.KubeletVersion && versions != set.Spec.Template.Annotations[ingressconfig.VersionsAnnotation]
}
