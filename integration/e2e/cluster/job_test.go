//go:build e2e

package cluster_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// applyExamples applies the user's own manifests as they stand and waits until
// they run. The namespace is deleted when the test ends.
func applyExamples(t *testing.T, namespace string) {
	t.Helper()
	kubectl(t, "create", "namespace", namespace)
	t.Cleanup(func() { deleteNamespace(t, namespace) })
	kubectl(t, "-n", namespace, "apply", "-f", filepath.Join(harness.Root(), "deploy", "examples"))
	kubectl(t, "-n", namespace, "rollout", "status", "deployment/whoami-deployment")
	kubectl(t, "-n", namespace, "wait", "--for=condition=Ready", "pod", "-l", "!job-name")
}

// maxTime is poll.Limit for curl.
var maxTime = fmt.Sprint(poll.Limit.Seconds())

// whoami asks an address from a member and returns the name that answered.
func whoami(t *testing.T, member, address string) (string, error) {
	out, err := cluster.Exec(contextOf(t), member, "curl", "-sS", "--max-time", maxTime, address)
	if err != nil {
		return "", err
	}
	name, found := strings.CutPrefix(strings.TrimSpace(out), "I'm ")
	if !found {
		return "", fmt.Errorf("%s answered %q", address, out)
	}
	return name, nil
}

// answers asks until every one of the pods has answered, and fails if one of
// another name does or a request fails.
func answers(t *testing.T, member, address string, pods []string) {
	t.Helper()
	left := map[string]bool{}
	for _, p := range pods {
		left[p] = true
	}
	for range 20 * len(pods) {
		name, err := whoami(t, member, address)
		if err != nil {
			t.Fatalf("%s from %s: %v", address, member, err)
		}
		if !strings.Contains(" "+strings.Join(pods, " ")+" ", " "+name+" ") {
			t.Fatalf("%s from %s: %s answered, which is none of %v", address, member, name, pods)
		}
		delete(left, name)
		if len(left) == 0 {
			return
		}
	}
	t.Fatalf("%s from %s: %v never answered", address, member, left)
}

// awaitAnswers waits until every pod has answered: the proxies learn of endpoints a moment after
// the pods are ready.
func awaitAnswers(t *testing.T, member, address string, pods []string) {
	t.Helper()
	var seen string
	poll.NoError(t, func() error {
		name, err := whoami(t, member, address)
		seen += name + " "
		return errors.Join(err, contains(seen, pods...))
	})
}

// podsOf returns the names of the whoami pods.
func podsOf(t *testing.T, namespace string) []string {
	t.Helper()
	return strings.Fields(kubectl(t, "-n", namespace, "get", "pods", "-l", "app=whoami", "-o", "jsonpath={.items[*].metadata.name}"))
}

func TestServiceBalancesOverPodsOnBothNodes(t *testing.T) {
	applyExamples(t, "job")
	pods := podsOf(t, "job")
	nodes := kubectl(t, "-n", "job", "get", "pods", "-l", "app=whoami", "-o", "jsonpath={.items[*].spec.nodeName}")
	if len(pods) != 3 || !strings.Contains(nodes, "node1") || !strings.Contains(nodes, "node2") {
		t.Fatalf("pods %v on nodes %s", pods, nodes)
	}
	ip := kubectl(t, "-n", "job", "get", "service", "whoami-clusterip", "-o", "jsonpath={.spec.clusterIP}")
	for _, node := range []string{"node1", "node2"} {
		awaitAnswers(t, node, ip+":8080", pods)
		answers(t, node, ip+":8080", pods)
		address := kubectl(t, "get", "node", node, "-o", `jsonpath={.status.addresses[?(@.type=="InternalIP")].address}`)
		answers(t, "server1", address+":30000", pods) // from outside the nodes
		answers(t, node, address+":30000", pods)
		explained(t, node, address+":30000", pods)
	}
	logs := kubectl(t, "-n", "job", "logs", "myapp-pod")
	if logs != "Hello Kubernetes!\n" {
		t.Errorf("myapp-pod logged %q", logs)
	}
}

// renamed gives a Service another name, as people who know CoreDNS write it.
const renamed = `
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns-custom, namespace: kube-system}
data:
  renamed.override: rewrite name whoami.corp.example whoami-clusterip.names.svc.cluster.local
`

func TestPodsResolveAndReachServices(t *testing.T) {
	if out, err := apply(t, renamed); err != nil {
		t.Fatal(err, out)
	}
	defer kubectl(t, "-n", "kube-system", "delete", "configmap", "coredns-custom")
	applyExamples(t, "names")
	pods := podsOf(t, "names")
	// A pod asks by the new name, by short name and by the full name.
	manifest := fmt.Sprintf(asker, "until wget -qO- http://whoami.corp.example:8080; do sleep 0.1; done && wget -qO- http://whoami-clusterip:8080 && wget -qO- http://whoami-clusterip.names.svc.cluster.local:8080 && cat /etc/resolv.conf")
	cluster.PipeToKubectl(t, manifest, "-n", "names", "apply", "-f", "-")
	kubectl(t, "-n", "names", "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/asker")
	logs := kubectl(t, "-n", "names", "logs", "asker")
	if n := len(regexp.MustCompile(`I'm (`+strings.Join(pods, "|")+`)\n`).FindAllString(logs, -1)); n != 3 {
		t.Errorf("%d of 3 answers in\n%s", n, logs)
	}
	for _, want := range []string{"nameserver 10.96.0.10", "search names.svc.cluster.local svc.cluster.local cluster.local", "options ndots:5"} {
		if !strings.Contains(logs, want) {
			t.Errorf("resolv.conf lacks %q:\n%s", want, logs)
		}
	}
}

const asker = `
apiVersion: v1
kind: Pod
metadata: {name: asker}
spec:
  restartPolicy: Never
  containers:
  - name: c
    image: busybox
    command: [sh, -c, %q]
`

func TestPlacementIsExplained(t *testing.T) {
	t.Parallel()
	if _, err := apply(t, `
apiVersion: v1
kind: Pod
metadata: {name: too-big}
spec:
  containers: [{name: c, image: busybox, resources: {requests: {cpu: "1000"}}}]
`); err != nil {
		t.Fatal(err)
	}
	defer kubectl(t, "delete", "pod", "too-big", "--now")
	want := "0/2 nodes are available: 2 Insufficient cpu."
	poll.NoError(t, func() error {
		out := kubectl(t, "describe", "pod", "too-big")
		if strings.Count(out, want) == 0 || !strings.Contains(out, "FailedScheduling") {
			return fmt.Errorf("describe says\n%s", out)
		}
		return nil
	})
	out, err := harness.Run(t.Context(), "", harness.Muster(), "explain", "pod", "too-big", "--kubeconfig", cluster.Kubeconfig())
	if err != nil || strings.Count(out, "Insufficient cpu") < 2 {
		t.Errorf("muster explain: %v\n%s", err, out)
	}
}
