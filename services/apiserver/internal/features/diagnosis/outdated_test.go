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

func agentNode(name, version string, features ...string) string {
	return fmt.Sprintf(`v1 Node /%s status: {nodeInfo: {kubeletVersion: %q}, declaredFeatures: [%s],
		conditions: [{type: Ready, status: "True"}]}`, name, version, strings.Join(features, ","))
}

func TestOutdatedNodes(t *testing.T) {
	current := agentNode("new", "v1.37.0+muster.v7", nodefeatures.Declared()...)
	level5 := agentNode("n5", "v1.37.0+muster.v5", "MusterLevel5")
	level6 := agentNode("n6", "v1.37.0+muster.v6", "MusterLevel6")
	for name, c := range map[string]struct {
		level         uint32
		objects, want list
	}{
		"current":           {state.LevelMax, list{current, agentNode("kubelet", "v1.37.0")}, nil},
		"not yet confirmed": {6, list{current, level6}, nil},
		"below the floor": {6, list{level5, level6},
			list{"DEGRADED NodeOutdated nodes/n5 [] | Node n5 runs an older version of Muster | Versions before v0.6.0 … scheduled to n5."}},
		"unknown level": {0, list{level5, level6}, list{"DEGRADED NodeOutdated nodes/n5 []"}},
		"below the level": {7, list{level6},
			list{"DEGRADED NodeOutdated nodes/n6 [] | Node n6 runs an older version of Muster | Below feature level 7"}},
		"several nodes": {7, list{level5, level6},
			list{"DEGRADED NodeOutdated nodes/n5 [Node/n6] | Nodes n5 and n6 run … scheduled to n5. Below feature level 7"}},
	} {
		t.Run(name, func(t *testing.T) {
			raft := &clusterv1.ListMembersResponse{Level: c.level, Members: []*clusterv1.Member{{Id: "s1", Level: state.LevelMax}}}
			expect(t, new(diagnosis.Finder).Find(parse(t, c.objects...), &viewv1.GetControlPlaneResponse{Raft: raft}, now), c.want...)
		})
	}

	tenant := diagnosis.Finder{Namespace: "shop"}
	expect(t, tenant.Find(parse(t, level5), nil, now))
}

func TestAgentDeclaresHighestLevel(t *testing.T) {
	c := parse(t, agentNode("n", "v1.37.0+muster", nodefeatures.Declared()...))
	if got := c.items["nodes"][0].summary.Level; got != state.LevelMax {
		t.Errorf("the agent declares level %d, and servers support %d", got, state.LevelMax)
	}
}

func TestOutdatedProxies(t *testing.T) {
	upgraded := agentNode("n1", "v1.37.0+muster.v4", nodefeatures.Declared()...)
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
