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
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/rollout"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// versionRules finds the members that run an older version.
type versionRules struct{ *scan }

// run reports the members whose version ignores features that the cluster uses. The feature level alone
// cannot prevent that: it rises without the nodes, and configuration keys do not wait for it. raft may be nil.
func (s *versionRules) run(raft *clusterv1.ListMembersResponse) {
	var servers []string
	for _, m := range raft.GetMembers() {
		if m.GetLevel() > 0 && m.GetLevel() < level.Traffic { // 0 is unknown.
			servers = append(servers, m.GetId())
		}
	}
	if len(servers) == 0 { // An older server may drop the features that a node declares.
		s.outdatedNodes(raft.GetLevel())
	} else if s.namespace == "" {
		s.outdatedServers(servers)
	}
	s.outdatedProxies()
}

func (s *versionRules) outdatedServers(names []string) {
	used := s.linkFeatures()
	for _, secret := range prefixed[corev1.Secret](s.scan, secrets.resource, metav1.NamespaceSystem, "acme-issuer-") {
		if _, ok := secret.Data["dns-provider"]; ok {
			used = append(used, "DNS-01 challenges (Secret "+secret.Name+")")
			break
		}
	}
	if len(used) == 0 {
		return
	}
	s.report(&problem{id: "ServerOutdated", cause: finding.ServerOutdated, title: runOlder("Server", names),
		explanation: "That version does not support " + strings.Join(used, ", ") +
			". These features fail for the requests that such a server handles, and while it is the leader.",
		next: "Upgrade the servers, or stop using these features until then.", command: forAdmin("muster upgrade status")})
}

// linkFeatures returns the ways of connecting nodes that are in use, and that versions below level.Traffic lack.
func (s *versionRules) linkFeatures() (used []string) {
	var tunnelled, external, encrypted []string
	for node := range each[corev1.Node](s.scan, nodes, "") {
		if nodelink.Tunnelled(node) {
			tunnelled = append(tunnelled, node.Name)
		}
		if nodelink.ConfiguredExternalIP(node).IsValid() {
			external = append(external, node.Name)
		}
		if node.Annotations[nodelink.KeyAnnotation] != "" {
			encrypted = append(encrypted, node.Name)
		}
	}
	add := func(feature string, names []string) {
		if len(names) > 0 {
			used = append(used, fmt.Sprintf("%s (%s)", feature, advice.Enumerate(names)))
		}
	}
	add("tunnels", tunnelled)
	add("external-ip", external)
	add("WireGuard", encrypted)
	return used
}

// outdatedNodes reports the nodes below the cluster's feature level, which is 0 if unknown, and those that lack a
// feature in use.
func (s *versionRules) outdatedNodes(current uint32) {
	names := s.nodesBelow(max(current, level.Traffic))
	if len(names) == 0 {
		return
	}
	var effects []string
	var dependents []ref
	if oldest := s.nodesBelow(level.Traffic); len(oldest) > 0 {
		links := s.linkFeatures()
		dependents = s.needCurrentNodes()
		if current < level.Traffic && len(dependents)+len(links) == 0 {
			return // The upgrade is not confirmed, and nothing depends on it.
		}
		effects = append(effects, "Below feature level 3 ("+advice.Enumerate(oldest)+"), a node and its ingress proxy ignore rollout previews "+
			"and canary weights, so a canary gets too many requests. The node's pods do not sleep.")
		if len(links) > 0 {
			effects = append(effects, "It also does not support "+strings.Join(links, ", ")+".")
		}
	}
	if current >= level.DiskFailover && len(s.nodesBelow(level.DiskFailover)) > 0 {
		effects = append(effects, "Below feature level 4, a node does not report a failed disk, so no standby replaces its volumes.")
	}
	if current >= level.DockerBehaviour && len(s.nodesBelow(level.DockerBehaviour)) > 0 {
		effects = append(effects, "Below feature level 5, a node may start a pod while its predecessor still writes to the same volume.",
			"Its ingress proxy returns 503 for hostnames with regex redirects, and its pods do not resolve other Compose projects' names.")
	}
	if current >= level.Applications && len(s.nodesBelow(level.Applications)) > 0 {
		effects = append(effects, "Below feature level 6, a Git runner on the node records no revisions.")
	}
	if current >= level.NetworkSettings {
		effects = append(effects, "Below feature level 7, a node ignores the settings overlay and trusted-networks, and accepts pod traffic from any host.")
	}
	if s.namespace != "" && len(dependents) == 0 {
		return
	}
	p := s.report(&problem{id: "NodeOutdated", cause: finding.NodeOutdated, subject: ref{kind: nodes, name: names[0]},
		title: runOlder("Node", names), explanation: strings.Join(effects, " "), command: forAdmin("muster upgrade status"),
		next: "Upgrade or remove every older node. Until then, the ingress proxies of upgraded nodes may be outdated too."})
	for _, name := range names {
		s.blame(p, ref{kind: nodes, name: name})
	}
	for _, r := range dependents {
		s.blame(p, r)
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

// needCurrentNodes returns the workloads that divide traffic in their rollouts, or that sleep.
func (s *versionRules) needCurrentNodes() (found []ref) {
	for d := range each[appsv1.Deployment](s.scan, deployments, s.namespace) {
		strategy := rollout.Strategy(d.Annotations[rollout.StrategyAnnotation])
		if strategy == rollout.Canary || strategy == rollout.BlueGreen || podsleep.Enabled(d.Spec.Template.Annotations) {
			found = append(found, deployments.of(d))
		}
	}
	for set := range each[appsv1.StatefulSet](s.scan, statefulSets, s.namespace) {
		if podsleep.Enabled(set.Spec.Template.Annotations) {
			found = append(found, statefulSets.of(set))
		}
	}
	return found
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

func runOlder(noun string, names []string) string {
	if len(names) == 1 {
		return noun + " " + names[0] + " runs an older version of Muster"
	}
	return noun + "s " + advice.Enumerate(names) + " run an older version of Muster"
}
