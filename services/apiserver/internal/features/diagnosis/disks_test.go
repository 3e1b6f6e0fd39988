package diagnosis_test

import "testing"

func TestDisks(t *testing.T) {
	const (
		failed = `, {type: DiskFailed, status: "True", reason: DiskReadOnly, message: the disk /dev/sda is read-only}`
		low    = `, {type: DiskLow, status: "True", reason: LowSpace, message: the node is running out of space}`
	)
	rules{
		"a failed disk explains a crash": {list{node("n1", nodeUp+failed+low), pod("web-1", "", onNode, crashed("exitCode: 1"))},
			list{"FAILING DiskFailed nodes/n1 [Deployment/web Pod/web-1] | A disk of node n1 has failed | The disk /dev/sda is read-only."}},
		"and a stopped runtime": {list{node("n1", `{type: Ready, status: "False", reason: ContainerRuntimeNotReady}`+failed)},
			list{"FAILING DiskFailed nodes/n1"}},
		"but no unreachable node": {list{node("n1", nodeDown+failed+low)}, list{"FAILING NodeNotReady nodes/n1"}},
		"warning":                 {list{node("n1", nodeUp+low)}, list{"DEGRADED DiskLow nodes/n1 … The node is running out of space."}},
		"pressure replaces it":    {list{node("n1", nodeUp+low+`, {type: DiskPressure, status: "True"}`)}, list{"DEGRADED NodePressure nodes/n1"}},
	}.run(t)
}
