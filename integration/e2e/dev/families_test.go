//go:build e2e

package dev_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

const ofIPv6 = `
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  nodeName: node2
  containers:
  - {name: web, image: jwilder/whoami, ports: [{containerPort: 8000, hostPort: 8080}], readinessProbe: {httpGet: {port: 8000}}}
---
apiVersion: v1
kind: Pod
metadata: {name: shell}
spec:
  nodeName: node1
  containers: [{name: shell, image: busybox, command: [sleep, "3600"]}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  clusterIP: fd00:10:96::77
  selector: {app: web}
  ports: [{port: 80, targetPort: 8000, nodePort: 30080}]
`

// A cluster whose machines, pods and services have IPv6 alone does what others do.
func TestIPv6Alone(t *testing.T) {
	c := harness.NewCluster(t, 1, 2, "--pod-cidr", "fd00:10:244::/56")
	harness.Must(t, c.LoadImages(t.Context()))
	c.PipeToKubectl(t, ofIPv6, "apply", "-f", "-")
	c.MustKubectl(t, "wait", "--for=condition=Ready", "pod", "--all")
	node2 := c.MustKubectl(t, "get", "node", "node2", "-o", "jsonpath={.status.addresses[0].address}")
	curl := []string{"curl", "-gsS", "--max-time", "5"}
	for _, a := range []struct{ from, url, want string }{
		{"node1", "http://[fd00:10:96::77]", "I'm web"},
		{"server1", "http://[" + node2 + "]:30080", "I'm web"},
		{"server1", "http://[" + node2 + "]:8080", "I'm web"},
		{"node1", "https://[fd00:10:96::1]/livez", "ok"},
	} {
		poll.NoError(t, func() error {
			out, err := c.Exec(t.Context(), a.from, append(curl, "--cacert", filepath.Join(c.Dir, "server1/pki/ca.crt"), a.url)...)
			if err == nil && !strings.HasPrefix(out, a.want) {
				err = fmt.Errorf("%s requested %s: got %q, want %q", a.from, a.url, out, a.want)
			}
			return err
		})
	}
	if out := c.MustKubectl(t, "exec", "shell", "--", "nslookup", "web.default.svc.cluster.local."); !strings.Contains(out, "Address: fd00:10:96::77") {
		t.Errorf("a pod's DNS says\n%s", out)
	}
	got := c.MustKubectl(t, "get", "service", "web", "-o", "jsonpath={.spec.ipFamilies} {.spec.ipFamilyPolicy}") +
		c.MustKubectl(t, "get", "pod", "shell", "-o", "jsonpath= {.status.podIPs} {.status.hostIPs[*].ip}")
	if want := `["IPv6"] SingleStack [{"ip":"fd00:10:244:`; !strings.HasPrefix(got, want) || strings.Contains(got, ".") {
		t.Errorf("families and addresses are %s", got)
	}
}
