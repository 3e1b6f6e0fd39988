//go:build long

package distros_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

// fails returns a script that succeeds only if the command fails.
func fails(command string) string { return "if " + command + "; then exit 1; fi" }

// identifyAs returns a script that gives a machine the ID of another distribution.
func identifyAs(id string) string {
	return `rm /etc/os-release; echo 'ID="` + id + `"' >/etc/os-release`
}

// hostProblem prints the reason of a condition of the node named host.
const hostProblem = `kubectl get node host -o 'jsonpath={.status.conditions[?(@.type=="HostProblem")].reason}'`

// loadImage packs the machine's BusyBox, so that the architectures match.
const loadImage = `muster image pack --file /usr/bin/busybox:/bin/busybox --dir /tmp --env PATH=/bin --image muster.example/web:1
muster image load image.tar --kubeconfig .kube/config`

// large is the size of a response that needs hundreds of full-size packets.
const large = "1048576"

const webManifest = `apiVersion: v1
kind: Pod
metadata: {name: %[1]s, labels: {node: %[1]s}}
spec:
  nodeName: %[1]s
  restartPolicy: Never
  containers:
  - name: web
    image: muster.example/web:1
    workingDir: /tmp
    resources: {limits: {memory: 64Mi}}
    command: [busybox, sh, -c, 'trap "echo got SIGTERM; exit" TERM; head -c ` + large + ` /dev/zero >large; httpd -f -p 80 & wait']
---
apiVersion: v1
kind: Service
metadata: {name: %[1]s}
spec: {selector: {node: %[1]s}, ports: [{port: 80}]}`

// startWeb runs a pod and a Service that are named after their node. The pod is never restarted.
func startWeb(t *testing.T, server *machines.Shell, node string) {
	t.Helper()
	server.Apply(t, fmt.Sprintf(webManifest, node))
	server.Wait(t, "kubectl wait --for condition=Ready --timeout 1m pod/"+node)
	awaitTraffic(t, server, node, node)
}

// awaitTraffic waits until a pod can resolve a Service and download from it.
func awaitTraffic(t *testing.T, server *machines.Shell, pod, service string) {
	t.Helper()
	server.Wait(t, "kubectl exec "+pod+" -- busybox timeout 20 busybox wget -qO- http://"+service+"/large | wc -c", large)
}

// checkPod runs a pod on a machine that is a server and a node.
func checkPod(t *testing.T, m *machines.Machine) {
	t.Helper()
	m.Must(t, loadImage)
	startWeb(t, &m.Shell, m.Name)
}

// awaitVersion waits until the upgrader has switched to a version, and checks that the pod has survived.
func awaitVersion(t *testing.T, m *machines.Machine, version string) {
	t.Helper()
	m.Wait(t, "sleep 1; cat /usr/libexec/muster/upgrader.json", `"state":"done"`)
	m.Wait(t, "readlink /proc/$(systemctl show --value -p MainPID muster)/exe", "/"+version+"/muster")
	awaitTraffic(t, &m.Shell, m.Name, m.Name)
}
