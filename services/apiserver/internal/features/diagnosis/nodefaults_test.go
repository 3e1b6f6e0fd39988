package diagnosis_test

import "testing"

func TestNodeFaults(t *testing.T) {
	fault := func(kind, reason string) string {
		return `, {type: ` + kind + `, status: "True", reason: ` + reason + `, message: the cause}`
	}
	crashing := pod("web-1", "", onNode, crashed("exitCode: 1"))
	rules{
		"blocked pods explain a crash": {list{node("n1", nodeUp+fault("PodNetworkProblem", "DNSBlocked")), crashing},
			list{"FAILING PodNetworkBroken nodes/n1 [Deployment/web Pod/web-1] | The pod network of node n1 is broken | The cause."}},
		"a silent peer does not": {list{node("n1", nodeUp+fault("PodNetworkProblem", "PeerUnreachable")), crashing},
			list{"FAILING CrashLoop", "DEGRADED PodNetworkProblem nodes/n1"}},
		"no memory cgroup":      {list{node("n1", nodeUp+fault("HostProblem", "MemoryCgroupMissing"))}, list{"DEGRADED HostProblem nodes/n1 … The cause."}},
		"agent has just failed": {list{node("n1", nodeUp+fault("AgentFailed", "AgentFailed"))}, list{"FAILING AgentFailed nodes/n1 … The cause."}},
		"agent keeps failing": {list{node("n1", `{type: Ready, status: "False", reason: AgentNotRunning}`+fault("AgentFailed", "AgentFailed"))},
			list{"FAILING NodeNotReady nodes/n1 … agent has failed: The cause."}},
	}.run(t)
}

func TestUnencryptedPodTraffic(t *testing.T) {
	const blocked = `, {type: PodNetworkUnencrypted, status: "True", reason: WireGuardBlocked, message: allow UDP port 6448}`
	rules{
		"a blocked port":      {list{node("n1", nodeUp+blocked)}, list{"DEGRADED PodNetworkUnencrypted nodes/n1 … Allow UDP port 6448."}},
		"an unreachable node": {list{node("n1", nodeDown+blocked)}, list{"FAILING NodeNotReady nodes/n1"}},
	}.run(t)
}
