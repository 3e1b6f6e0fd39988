//go:build e2e

package hosts_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// paths are the columns of the matrix. Each script runs on the client twice: from the host to the
// peer, and from the peer to the host. A node has a pod and a Service of the same name.
var paths = []struct{ name, script, want string }{
	{"logs", "kubectl logs $FROM", "serving"},
	{"exec", "kubectl exec $FROM -- busybox hostname", "$FROM"},
	{"pod", inPod + "$(kubectl get pod $TO -o jsonpath={.status.podIP}):8080/large | wc -c", large},
	{"Service", inPod + "$(kubectl get service $TO -o jsonpath={.spec.clusterIP})/large | wc -c", large},
	{"hairpin", inPod + "$(kubectl get service $FROM -o jsonpath={.spec.clusterIP})/large | wc -c", large},
	{"NodePort", "curl -fsS --connect-timeout 5 -m 30 $ADDRESS:$(kubectl get service $TO -o jsonpath={..nodePort})/large | wc -c", large},
	{"DNS", inPod + "$TO/name", "$TO"},
	{"API", "kubectl exec $FROM -- /kubectl get --raw /version", "gitVersion"},
	{"egress", inPod + clientAddress + "/install.sh", "Install Muster"},
}

const (
	// inPod is ready for a URL without its scheme.
	inPod = "kubectl exec $FROM -- busybox timeout 30 busybox wget -qO- http://"
	// large is the size of a response that needs thousands of full-size packets.
	large = "4194304"
)

// manifest has the pod and the Service of a node. The node packs the image, so that the architectures match.
const manifest = `apiVersion: v1
kind: Pod
metadata: {name: %[1]s, labels: {node: %[1]s}}
spec:
  nodeName: %[1]s
  terminationGracePeriodSeconds: 0
  volumes: [{name: kubectl, hostPath: {path: /usr/bin/muster-kubectl}}]
  containers:
  - name: web
    image: muster.example/busybox:%[1]s
    volumeMounts: [{name: kubectl, mountPath: /kubectl, readOnly: true}]
    workingDir: /tmp
    command: [busybox, sh, -c, 'hostname >name; head -c ` + large + ` /dev/zero >large; echo serving; exec httpd -f -p 8080']
---
apiVersion: v1
kind: Service
metadata: {name: %[1]s}
spec: {type: NodePort, selector: {node: %[1]s}, ports: [{port: 80, targetPort: 8080}]}`

func (c *cluster) startServers(t *testing.T) {
	const pack = "muster image pack --file /usr/bin/busybox:/bin/busybox --dir /tmp --env PATH=/bin --image muster.example/busybox:"
	c.host.Must(t, pack+"host; muster image load image.tar")
	c.client.Must(t, fmt.Sprintf("muster() { %s \"$@\"; }\n%speer; muster image load image.tar", harness.Muster(), pack))
	for _, name := range []string{"host", "peer"} {
		c.client.Must(t, "kubectl apply -f - <<'END'\n"+fmt.Sprintf(manifest, name)+"\nEND")
	}
	c.await(t, "kubectl wait --for condition=Ready --timeout 1m pod/host pod/peer")
}

func (c *cluster) checkTraffic(t *testing.T) {
	c.record(t, "pods", func() { c.startServers(t) })
	for _, path := range paths {
		try := c.client.WithLimitOf(c.host).Wait
		if t.Failed() {
			try = c.client.Must // The cluster has had time to converge.
		}
		c.cell(t, path.name, func(t *testing.T) {
			for from, to := range map[*machines.Shell]*machines.Shell{c.host: c.peer, c.peer: c.host} {
				names := strings.NewReplacer("$FROM", from.Name, "$TO", to.Name, "$ADDRESS", from.Address)
				try(t, names.Replace(path.script), names.Replace(path.want))
			}
		})
	}
}
