package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func agentNode(name, version, annotations string, features ...string) string {
	return fmt.Sprintf(`v1 Node /%s meta: {annotations: {%s}}, status: {nodeInfo: {kubeletVersion: %q}, declaredFeatures: [%s],
		conditions: [{type: Ready, status: "True"}]}`, name, annotations, version, strings.Join(features, ","))
}

func TestOutdatedMembers(t *testing.T) {
	const (
		canary = `apps/v1 Deployment shop/web meta: {annotations: {muster.io/rollout: canary}}, spec: {replicas: 0}`
		sleepy = `apps/v1 StatefulSet shop/db spec: {replicas: 0, template: {metadata: {annotations: {muster.io/sleep-after: 1m}}}}`
		dns01  = `v1 Secret kube-system/acme-issuer-dns data: {dns-provider: eA==}`
	)
	current := func(annotations string) string {
		return agentNode("new", "v1.37.0+muster.v4", annotations, nodefeatures.Declared()...)
	}
	level2, level3 := agentNode("n2", "v1.37.0+muster.v2", ""), agentNode("n3", "v1.37.0+muster.v3", "", nodefeatures.VolumeData)
	level5 := agentNode("n5", "v1.37.0+muster.v5", "", nodefeatures.Level5)
	tunnel, external := current(`muster.io/tunnel: "true"`), current(`muster.io/external-ip: 192.0.2.1`)
	for name, c := range map[string]struct {
		level, server uint32
		objects, want list
	}{
		"current":           {state.LevelMax, state.LevelMax, list{tunnel, canary, dns01, agentNode("kubelet", "v1.37.0", "")}, nil},
		"during an upgrade": {2, 2, list{current(""), level2}, nil},
		"not yet confirmed": {3, 4, list{current(""), level3, canary}, nil},
		"skipped node":      {4, 4, list{level3}, list{"DEGRADED NodeOutdated nodes/n3 [] | Node n3 runs an older version … failed disk"}},
		"node of v0.4.0": {5, 5, list{agentNode("n4", "v1.37.0+muster.v4", "", "MusterLevel4")},
			list{"DEGRADED NodeOutdated nodes/n4 [] | Node n4 runs an older version … Below feature level 5"}},
		"node of v0.5.0": {6, 6, list{level5},
			list{"DEGRADED NodeOutdated nodes/n5 [] | Node n5 runs an older version of Muster | Below feature level 6"}},
		"node of v0.6.0": {7, 7, list{agentNode("n6", "v1.37.0+muster.v6", "", "MusterLevel6")},
			list{"DEGRADED NodeOutdated nodes/n6 [] | Node n6 runs an older version of Muster | Below feature level 7"}},
		"v0.5.0, not yet confirmed": {5, 6, list{level5}, nil},
		"canary and sleep": {3, 4, list{level2, level3, canary, sleepy},
			list{"DEGRADED NodeOutdated nodes/n2 [Deployment/web StatefulSet/db] … previews and canary weights"}},
		"several nodes": {4, 4, list{level2, level3},
			list{"DEGRADED NodeOutdated nodes/n2 [Node/n3] | Nodes n2 and n3 run … level 3 (n2)"}},
		"node and tunnel":    {2, 4, list{level2, tunnel}, list{"DEGRADED NodeOutdated nodes/n2 … tunnels (new)"}},
		"server and tunnel":  {2, 2, list{level2, tunnel}, list{"DEGRADED ServerOutdated … Server s1 runs an older version … tunnels (new)"}},
		"server and address": {2, 2, list{external}, list{"DEGRADED ServerOutdated … external-ip (new)"}},
		"server and DNS-01":  {2, 2, list{dns01}, list{"DEGRADED ServerOutdated … DNS-01 challenges (Secret acme-issuer-dns)"}},
	} {
		t.Run(name, func(t *testing.T) {
			raft := &clusterv1.ListMembersResponse{Level: c.level, Members: []*clusterv1.Member{{Id: "s1", Level: c.server}}}
			expect(t, new(diagnosis.Finder).Find(parse(t, c.objects...), &viewv1.GetControlPlaneResponse{Raft: raft}, now), c.want...)
		})
	}

	for namespace, want := range map[string]list{"shop": {"DEGRADED NodeOutdated nodes/n2 [Deployment/web]"}, "other": nil} {
		finder := diagnosis.Finder{Namespace: namespace}
		expect(t, finder.Find(parse(t, level2, level3, canary, tunnel), nil, now), want...)
	}
}

func TestAgentDeclaresHighestLevel(t *testing.T) {
	c := parse(t, agentNode("n", "v1.37.0+muster", "", nodefeatures.Declared()...))
	if got := c.items["nodes"][0].summary.Level; got != state.LevelMax {
		t.Errorf("the agent declares level %d, and servers support %d", got, state.LevelMax)
	}
}

func TestOutdatedProxies(t *testing.T) {
	upgraded := agentNode("n1", "v1.37.0+muster.v4", "", nodefeatures.Declared()...)
	set := func(created string) string {
		return `apps/v1 DaemonSet muster-ingress/proxy meta: {uid: ds, creationTimestamp: ` + created + `},
			status: {desiredNumberScheduled: 1, numberAvailable: 1, numberReady: 1}`
	}
	proxy := func(versions string) string {
		return `v1 Pod muster-ingress/proxy-a meta: {annotations: {muster.io/agent-versions: ` + versions + `},
			ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: proxy, uid: ds, controller: true}]},
			spec: {nodeName: n1}, status: {` + ready + `}`
	}
	rules{
		"not replaced":   {list{upgraded, set("@10m"), proxy("v1.37.0+muster.v2")}, list{"DEGRADED IngressProxyOutdated … proxy on n1"}},
		"being replaced": {list{upgraded, set("@1m"), proxy("v1.37.0+muster.v2")}, nil},
		"last node":      {list{upgraded, set("@10m"), proxy("v1.37.0+muster.v2 v1.37.0+muster.v4")}, list{"DEGRADED IngressProxyOutdated"}},
		"same version":   {list{upgraded, set("@10m"), proxy("v1.37.0+muster.v4")}, nil},
	}.run(t)
}
