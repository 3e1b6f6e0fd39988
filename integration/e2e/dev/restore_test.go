//go:build long

package dev_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// running are two pods behind a Service, and one on the first node that asks the Service
// again and again.
const running = `{"apiVersion":"v1","kind":"List","items":[
{"apiVersion":"v1","kind":"Service","metadata":{"name":"web"},"spec":{"clusterIP":"10.96.77.1","selector":{"app":"web"},"ports":[{"port":80,"targetPort":8000}]}},
{"apiVersion":"v1","kind":"Pod","metadata":{"name":"web1","labels":{"app":"web"}},"spec":{"nodeName":"node1","containers":[{"name":"c","image":"jwilder/whoami"}]}},
{"apiVersion":"v1","kind":"Pod","metadata":{"name":"web2","labels":{"app":"web"}},"spec":{"nodeName":"node2","containers":[{"name":"c","image":"jwilder/whoami"}]}},
{"apiVersion":"v1","kind":"Pod","metadata":{"name":"asks"},"spec":{"nodeName":"node1","terminationGracePeriodSeconds":0,"containers":[{"name":"c","image":"busybox",
"command":["sh","-c","while :; do printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 10 10.96.77.1 80 | grep -q 200 && echo answered || echo failed; sleep 0.1; done"]}]}}]}`

// The disk of the only server is lost, and the cluster restored from a backup by the
// steps that the command prints. The pods run on, with their addresses and connections.
func TestRestoredClusterKeepsItsPods(t *testing.T) {
	c := harness.NewCluster(t, 1, 2)
	harness.Must(t, c.LoadImages(t.Context()))
	c.PipeToKubectl(t, running, "apply", "-f", "-")
	c.MustKubectl(t, "wait", "--for=condition=Ready", "pods", "--all")
	const pods = `jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.status.podIP} {.status.containerStatuses[0].containerID} {.status.containerStatuses[0].restartCount}{"\n"}{end}`
	before := c.MustKubectl(t, "get", "pods", "-o", pods)
	ip := strings.Fields(c.MustKubectl(t, "get", "endpointslices", "kubernetes", "-o", "jsonpath={.endpoints[0].addresses[0]}"))[0]

	file := filepath.Join(t.TempDir(), "a.snap")
	harness.MustRun(t, harness.Muster(), "backup", "save", file, "--encrypt=false", "--kubeconfig", c.Kubeconfig())
	c.MustDev(t, "kill", "server1")
	restored := &harness.Cluster{Name: c.Name, Dir: filepath.Join(c.Dir, "restored")}
	identity := []string{"--name", "server1", "--advertise-address", ip, "--data-dir", restored.Dir}
	out, err := c.Exec(t.Context(), "server1", append([]string{harness.Muster(), "backup", "restore-cluster", file}, identity...)...)
	if err != nil || !strings.Contains(out, "muster agent --join TOKEN") {
		t.Fatalf("%v\n%s", err, out)
	}
	c.Background(t, "server1", append([]string{"server"}, identity...)...)
	poll.NoError(t, func() error {
		_, err := restored.Kubectl(t.Context(), harness.OwnKubectl(), "", "get", "nodes")
		return err
	})
	word := restored.Token(t, "--role", "node")
	for _, node := range []string{"node1", "node2"} {
		c.MustDev(t, "kill", node+"/agent")
		c.Background(t, node, "agent", "--join", word, "--name", node, "--data-dir", filepath.Join(c.Dir, node),
			"--containerd", filepath.Join(c.Dir, node, "containerd", "containerd.sock"), "--cgroup-parent", "/muster-dev/"+c.Name+"/"+node)
	}
	restored.MustKubectl(t, "wait", "--for=condition=Ready", "nodes", "--all")
	restored.MustKubectl(t, "wait", "--for=condition=Ready", "pods", "--all")

	if after := restored.MustKubectl(t, "get", "pods", "-o", pods); after != before {
		t.Errorf("the pods are\n%s\nand were\n%s", after, before)
	}
	if found := restored.MustKubectl(t, "exec", "asks", "--", "nslookup", "web.default.svc.cluster.local."); !strings.Contains(found, "10.96.77.1") {
		t.Errorf("the Service's name leads to\n%s", found)
	}
	restored.MustKubectl(t, "run", "new", "--image", "jwilder/whoami", "--image-pull-policy", "Never")
	restored.MustKubectl(t, "wait", "--for=condition=Ready", "pod/new")
	if address := restored.MustKubectl(t, "get", "pod", "new", "-o", "jsonpath={.status.podIP}"); address == "" || strings.Contains(before, " "+address+" ") {
		t.Errorf("a new pod has the address %q of an old one", address)
	}
	// Before the first answer, the pods behind the Service were not ready yet.
	log := restored.MustKubectl(t, "logs", "asks")
	if _, since, ok := strings.Cut(log, "answered"); !ok || strings.Contains(since, "failed") {
		t.Errorf("the Service did not always answer:\n%s", log)
	}
}
