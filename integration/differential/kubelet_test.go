//go:build long

package differential_test

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/bench/controlplane"
)

var nodes = []string{"fake-node-1", "fake-node-2"}

// addNodes registers the simulated nodes, and waits until they accept pods.
func (p *pair) addNodes() {
	capacity := object{"cpu": "8", "memory": "8Gi", "pods": "110"}
	for _, name := range nodes {
		p.ensure("/api/v1/nodes", object{
			"metadata": object{"name": name, "labels": object{"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": "east"}},
			"status": object{"capacity": capacity, "nodeInfo": object{"kubeletVersion": "v" + controlplane.Kubernetes.Version}, "conditions": []object{
				{"type": "Ready", "status": "True", "reason": "KubeletReady", "lastHeartbeatTime": metav1.Now(), "lastTransitionTime": metav1.Now()},
			}},
		})
	}
	if !p.settle(func() (string, bool) {
		ready := true
		for _, c := range p.clusters {
			c.renewLeases()
			for _, name := range nodes {
				ready = ready && len(list(c.get("/api/v1/nodes/"+name).body, "spec", "taints")) == 0
			}
		}
		return "", ready
	}) {
		p.t.Fatal("the simulated nodes keep their taints")
	}
}

func (c *cluster) renewLeases() {
	const interval = 5 * time.Second
	if time.Since(c.renewed) < interval {
		return
	}
	c.renewed = time.Now()
	for _, name := range nodes {
		c.do(request{"APPLY", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/" + name + "?fieldManager=" + manager, object{
			"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": object{"name": name},
			"spec": object{"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": metav1.NowMicro()},
		}})
	}
}

// runKubelet reports the status of the scheduled pods in a namespace. A pod's label "state", or else
// its image, says what the pod does: ready, unready, pending, or exitN for an exit code.
func (c *cluster) runKubelet(namespacePath string, hold bool) {
	c.renewLeases()
	for _, pod := range list(c.get(namespacePath+"/pods").body, "items") {
		if text(pod, "spec", "nodeName") == "" {
			continue
		}
		path, container := namespacePath+"/pods/"+text(pod, "metadata", "name"), list(pod, "spec", "containers")[0]
		image, _, _ := strings.Cut(text(container, "image"), ":")
		state, terminating := cmp.Or(text(pod, "metadata", "labels", "state"), image), !hold && at(pod, "metadata", "deletionTimestamp") != nil
		if terminating {
			state = "exit143"
		}
		if phase := text(pod, "status", "phase"); phase != "Succeeded" && phase != "Failed" && text(pod, "status", "message") != state {
			c.do(request{"STRATEGIC", path + "/status", object{"status": podStatus(container, state)}})
		}
		if terminating {
			c.do(request{verb: http.MethodDelete, path: path + "?gracePeriodSeconds=0"})
		}
	}
}

func podStatus(container any, state string) object {
	now, ready := metav1.Now(), state == "ready"
	phase, containerState := "Running", object{"running": object{"startedAt": now}}
	if code, err := strconv.Atoi(strings.TrimPrefix(state, "exit")); err == nil {
		phase, containerState = "Failed", object{"terminated": object{"exitCode": code, "startedAt": now, "finishedAt": now}}
		if code == 0 {
			phase = "Succeeded"
		}
	} else if state == "pending" {
		phase, containerState = "Pending", object{"waiting": object{"reason": "ErrImagePull"}}
	}
	return object{
		"phase": phase, "message": state, "podIP": "10.244.0.2", "startTime": now,
		"conditions": []object{{"type": "Ready", "status": map[bool]string{true: "True", false: "False"}[ready], "lastTransitionTime": now}},
		"containerStatuses": []object{{
			"name": at(container, "name"), "image": at(container, "image"), "imageID": "", "ready": ready, "restartCount": 0, "state": containerState,
		}},
	}
}

// firstPod returns the name of the first pod in a namespace that is not terminating.
func (c *cluster) firstPod(namespacePath string) string {
	for _, pod := range list(c.get(namespacePath+"/pods").body, "items") {
		if at(pod, "metadata", "deletionTimestamp") == nil {
			return text(pod, "metadata", "name")
		}
	}
	return "none"
}
