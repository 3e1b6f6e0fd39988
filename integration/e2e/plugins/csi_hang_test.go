//go:build long

package plugins_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/loopdriver"
)

// sleeper is a pod with one volume. Its container exits when /tmp/exit exists.
const sleeper = `
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: c
    image: busybox
    command: [sh, -c, 'mkdir -p /tmp; until [ -e /tmp/exit ]; do sleep 1; done']
    volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, %s}]
---
`

// deadFUSE covers a volume with a FUSE mount whose server never responds.
const deadFUSE = `
apiVersion: v1
kind: Pod
metadata: {name: fuse}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: c
    image: busybox
    command: [sh, -ec, 'exec 3<>/dev/fuse; mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 dead %s; echo mounted; sleep 1000']
    securityContext: {privileged: true}
    volumeMounts: [{name: kubelet, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}]
  volumes: [{name: kubelet, hostPath: {path: /var/lib/kubelet}}]
`

const password = "correct-horse-battery"

func TestBrokenCSIDriverAffectsOnlyItsVolumes(t *testing.T) {
	driver := loopdriver.New(t)
	c, kubectl := harness.NewExampleCluster(t, 1, 1)
	driver.Install(t, c)
	do := func(steps ...harness.Step) {
		t.Helper()
		for _, step := range steps {
			kubectl.Do(t, step)
		}
	}
	user := func(name string) harness.Step {
		_, manifest := driver.Provision(t, name, "Filesystem")
		const login = "{namespace: default, name: login}"
		manifest = strings.Replace(manifest, "csi: {", "csi: {nodeStageSecretRef: "+login+", nodePublishSecretRef: "+login+", ", 1)
		return harness.Step{Args: "apply -f -", Stdin: manifest + fmt.Sprintf(sleeper, name, "persistentVolumeClaim: {claimName: "+name+"}")}
	}
	running := func(name string) harness.Step {
		return harness.Step{Args: "get pod " + name, Want: "1/1  Running", Poll: true}
	}
	warning := func(name, want string) harness.Step {
		return harness.Step{Args: "get events --field-selector type=Warning,involvedObject.name=" + name, Want: want, Poll: true}
	}
	othersWork := func(name string) {
		t.Helper()
		do(harness.Step{Args: "apply -f -", Stdin: fmt.Sprintf(sleeper, name, "emptyDir: {}")}, running(name),
			harness.Step{Args: "get --raw /api/v1/nodes/node1/proxy/stats/summary", Want: `"` + name + `"`, Poll: true},
			harness.Step{Args: "delete pod " + name})
	}
	do(harness.Step{Args: "create secret generic login --from-literal password=" + password},
		harness.Step{Args: "patch csidriver " + loopdriver.Name + ` -p {"spec":{"requiresRepublish":true,"tokenRequests":[{"audience":"vault"}]}}`},
		user("old"), running("old"))

	t.Log("the driver hangs, and then crashes")
	pid := driverProcess(t)
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	do(user("new"), harness.Step{Args: "delete pod old --wait=false"})
	othersWork("during-hang")
	do(warning("new", "FailedMount.*"+loopdriver.Name), warning("old", "FailedUnmount.*"+loopdriver.Name))
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	do(running("new"), harness.Step{Args: "get pod old", Fails: true, Want: "NotFound", Poll: true})
	checkNoCredentials(t, c, kubectl.Output(t, "get", "events", "-A"))

	t.Log("a container restarts while its mount hangs, and after the mount's server has exited")
	// The driver would take the dead mount for a missing one if it had to republish.
	do(harness.Step{Args: "patch csidriver " + loopdriver.Name + ` -p {"spec":{"requiresRepublish":false}}`})
	target := "/var/lib/kubelet/pods/" + kubectl.Output(t, "get", "pod", "new", "-o", "jsonpath={.metadata.uid}") + "/volumes/kubernetes.io~csi/new/mount"
	do(harness.Step{Args: "apply -f -", Stdin: fmt.Sprintf(deadFUSE, target)}, harness.Step{Args: "logs fuse", Want: "mounted", Poll: true},
		harness.Step{Args: "exec new -- touch /tmp/exit"})
	othersWork("during-probe")
	do(warning("new", "not responding; check CSI driver "+loopdriver.Name),
		harness.Step{Args: "delete pod fuse"}, warning("new", "lost its connection to CSI driver "+loopdriver.Name))
	c.MustExec(t, "node1", "umount", "--no-canonicalize", target)
	do(running("new"), harness.Step{Args: "delete pod new"})
}

// driverProcess returns the PID of the only node service. The test's PID namespace has only the cluster's processes.
func driverProcess(t *testing.T) int {
	t.Helper()
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		if line, _ := os.ReadFile(file); strings.HasPrefix(string(line), "/csi-loop\x00") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return pid
		}
	}
	t.Fatal("the driver is not running")
	return 0
}

// checkNoCredentials looks for the password and for tokens in the events, the volumes' records and the logs.
func checkNoCredentials(t *testing.T, c *harness.Cluster, events string) {
	t.Helper()
	texts := map[string]string{"an event": events}
	for _, pattern := range []string{"logs/*", "node1/agent/csi/*"} {
		files, _ := filepath.Glob(filepath.Join(c.Dir, pattern))
		if len(files) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		for _, file := range files {
			content, _ := os.ReadFile(file)
			texts[file] = string(content)
		}
	}
	for name, text := range texts {
		if strings.Contains(text, password) || strings.Contains(text, "eyJhbGci") {
			t.Errorf("%s has a credential:\n%s", name, text)
		}
	}
}
