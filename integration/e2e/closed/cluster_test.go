//go:build long

package closed_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// cluster has three machines with public addresses on one segment. The first machine is the server.
type cluster struct {
	segment *machines.Router
	nodes   []*machines.Shell
	// neighbour is on the nodes' segment, and distant is behind a router. Neither is a member.
	neighbour, distant *machines.Machine
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	internet := machines.NewInternet(t)
	c := &cluster{segment: internet.Segment(t, "192.0.2.1")}
	c.neighbour = c.segment.BootBare(t, "neighbour", "192.0.2.50")
	c.distant = internet.Public(t, "198.51.100.7").BootBare(t, "distant", "198.51.100.7")
	return c
}

func (c *cluster) nextMachine() (name, address string) {
	return fmt.Sprint("node", len(c.nodes)+1), fmt.Sprint("192.0.2.", len(c.nodes)+1)
}

// start starts Muster on a machine, with no setting other than a join token and the given lines.
func (c *cluster) start(t *testing.T, node *machines.Shell, config ...string) {
	t.Helper()
	service := "muster"
	if len(c.nodes) > 0 {
		service = "muster-agent"
		config = append(config, "join: "+strings.TrimSpace(c.nodes[0].Must(t, "muster token create --role node 2>/dev/null")))
	}
	c.nodes = append(c.nodes, node)
	node.Must(t, "cat >>/etc/muster/muster.yaml <<END\n"+strings.Join(config, "\n")+"\nEND\nsystemctl enable --now "+service)
	c.wait(t, "kubectl wait --for=condition=Ready --timeout=0 node/"+node.Name)
}

// must runs a script as the administrator, and wait repeats the script until it succeeds.
func (c *cluster) must(t *testing.T, script string, want ...string) string {
	t.Helper()
	return strings.TrimSpace(c.nodes[0].Must(t, machines.Admin+script, want...))
}

func (c *cluster) wait(t *testing.T, script string, want ...string) string {
	t.Helper()
	return c.nodes[0].WithLimitOf(c.nodes[len(c.nodes)-1]).Wait(t, machines.Admin+script, want...)
}

// deploy starts a web server on the first node, which responds with its client's address at /cgi-bin/client. The server has
// a ClusterIP Service, a published port and an Ingress.
func (c *cluster) deploy(t *testing.T) {
	t.Helper()
	c.must(t, "muster image load "+harness.Root()+"/build/images/busybox.tar")
	c.nodes[0].Apply(t, `apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  nodeName: node1
  terminationGracePeriodSeconds: 0
  containers:
  - name: web
    image: busybox:latest
    imagePullPolicy: IfNotPresent
    command:
    - sh
    - -c
    - |
      cd /tmp; mkdir cgi-bin; yes confidential | head -n 2000 >index.html
      printf '#!/bin/sh\necho; echo client $REMOTE_ADDR' >cgi-bin/client; chmod +x cgi-bin/client
      exec httpd -f -p 0.0.0.0:8000
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 8000}]}
---
apiVersion: v1
kind: Service
metadata: {name: published, annotations: {muster.io/published: "true"}}
spec: {type: LoadBalancer, allocateLoadBalancerNodePorts: false, selector: {app: web}, ports: [{port: 8080, targetPort: 8000}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec: {defaultBackend: {service: {name: web, port: {number: 8000}}}}`)
	for _, node := range c.nodes {
		for _, port := range []string{"80", "8080"} {
			c.distant.WithLimitOf(node).Wait(t, "curl -fsS -m 3 http://"+node.Address+":"+port, "confidential")
		}
	}
}
