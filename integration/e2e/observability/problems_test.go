//go:build long

package observability_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/poll"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// problemSite is an application in the namespace NS that runs SCRIPT, and a client that calls it through the ingress.
const problemSite = `
{apiVersion: v1, kind: Namespace, metadata: {name: NS}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {namespace: NS, name: user},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}, subjects: [{kind: User, name: user}]}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: NS, name: web}, spec: {selector: {matchLabels: {app: web}},
 strategy: {type: Recreate}, template: {metadata: {labels: {app: web}}, spec: {terminationGracePeriodSeconds: 1, VOLUMES
 containers: [{name: app, image: busybox, imagePullPolicy: Never, resources: {limits: {memory: 32Mi}}, MOUNTS
  command: [sh, -c, 'mkdir -p /w/cgi-bin; cd /w; echo ok > index.html; SCRIPT']}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {namespace: NS, name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {namespace: NS, name: site}, spec: {rules: [{host: NS.test,
 http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}}
---
{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: NS}, spec: {terminationGracePeriodSeconds: 1, containers: [{name: c,
 image: busybox, imagePullPolicy: Never, command: [sh, -c,
 'while sleep 3; do wget -q -O /dev/null --header "Host: NS.test" http://FRONTEND; done']}]}}
`

const problemExtras = `
{apiVersion: v1, kind: PersistentVolume, metadata: {name: small}, spec: {capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce],
 local: {path: DISK}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: full, name: data}, spec: {storageClassName: "", volumeName: small,
 accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {namespace: dns, name: closed}, spec: {podSelector: {}, policyTypes: [Egress]}}
`

// realBreakages need a kernel or a real proxy. The others are in integration/sim. The repair of each is to run only httpd.
var realBreakages = map[string]struct{ script, cause, says string }{
	"localhost": {"httpd -f -p 127.0.0.1:80", "NotListening", "only on 127.0.0.1:80"},
	"port":      {"httpd -f -p 3000", "WrongPort", "listens on port 3000"},
	"panic":     {"echo panic: no URL; exit 2", "CrashLoop", "panic: no URL"},
	"hangs-up":  {"echo listening; nc -ll -p 80 -e true", "RouteErrors", "closes the connection"},
	"status":    {`printf "echo HTTP/1.0 500 Broken; echo; sleep 1" > r; nc -ll -p 80 -e sh r`, "RouteErrors", "5xx"},
	"child":     {"httpd; sleep 5; tail /dev/zero; sleep 999", "OutOfMemory", "32Mi"},
	"full":      {"cat /dev/zero > /data/file; httpd -f", "VolumeFull", "data is full"},
	"dns":       {"httpd; while true; do nslookup web; sleep 5; done", "NetworkPolicyDenies", "cluster DNS"},
}

func TestProblemsOfRealApplications(t *testing.T) {
	disk := harness.ShortTempDir(t)
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=1m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
	c := harness.NewCluster(t, 1, 1)
	harness.Must(t, c.LoadImages(t.Context()))
	deploy := func(namespace, script string) {
		volumes, mounts := "", ""
		if namespace == "full" {
			volumes, mounts = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}],", "volumeMounts: [{name: v, mountPath: /data}],"
		}
		names := strings.NewReplacer("NS", namespace, "SCRIPT", script, "VOLUMES", volumes, "MOUNTS", mounts,
			"FRONTEND", ingressconfig.IngressFrontend+"."+ingressconfig.Namespace)
		c.PipeToKubectl(t, names.Replace(problemSite), "apply", "-f", "-")
	}
	for namespace, b := range realBreakages {
		deploy(namespace, b.script)
	}
	c.PipeToKubectl(t, strings.Replace(problemExtras, "DISK", disk, 1), "apply", "-f", "-")
	user := filepath.Join(t.TempDir(), "kubeconfig")
	harness.MustRun(t, harness.Muster(), "token", "user", "user", "--output", user, "--kubeconfig", c.Kubeconfig())

	for namespace, b := range realBreakages {
		var command string
		poll.NoError(t, func() error {
			found, err := problemsOf(t, user, "-n", namespace)
			if err != nil || len(found) != 1 || found[0].GetCause() != b.cause || !strings.Contains(found[0].String(), b.says) {
				return fmt.Errorf("%s: want one %s that says %q, got %v (%w)", namespace, b.cause, b.says, found, err)
			}
			t.Log(found[0])
			command = found[0].GetCommand()
			return nil
		})
		harness.MustRun(t, "env", "KUBECONFIG="+user, "PATH="+filepath.Dir(harness.Muster())+":"+os.Getenv("PATH"), "sh", "-c", command)
	}

	for namespace := range realBreakages {
		deploy(namespace, "rm -f /data/file; httpd -f")
	}
	poll.NoError(t, func() error {
		if found, err := problemsOf(t, c.Kubeconfig()); err != nil || len(found) > 0 {
			return fmt.Errorf("after the repairs: %v (%w)", found, err)
		}
		return nil
	})
}

func problemsOf(t *testing.T, kubeconfig string, flags ...string) ([]*viewv1.Problem, error) {
	// The exit status is 1 if there is a problem.
	out, _ := harness.Output(t.Context(), harness.Muster(), append([]string{"status", "-o", "json", "--kubeconfig", kubeconfig}, flags...)...)
	response := &viewv1.WatchProblemsResponse{}
	err := protojson.Unmarshal([]byte(out), response)
	return response.GetProblems(), err
}
