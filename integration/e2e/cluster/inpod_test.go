//go:build e2e

package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

const musterPod = `
apiVersion: v1
kind: Pod
metadata: {name: client, namespace: inpod}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: c
    image: busybox
    command: [sleep, "10000"]
    volumeMounts: [{name: muster, mountPath: /muster, readOnly: true}]
  volumes: [{name: muster, hostPath: {path: %q, type: File}}]
`

func TestMusterInPodUsesServiceAccount(t *testing.T) {
	t.Parallel()
	kubectl(t, "create", "namespace", "inpod")
	t.Cleanup(func() { deleteNamespace(t, "inpod") })
	kubectl(t, "create", "clusterrolebinding", "inpod", "--clusterrole", "cluster-admin", "--serviceaccount", "inpod:default")
	defer kubectl(t, "delete", "clusterrolebinding", "inpod")
	if _, err := apply(t, fmt.Sprintf(musterPod, harness.Muster())); err != nil {
		t.Fatal(err)
	}
	kubectl(t, "-n", "inpod", "wait", "--for=condition=Ready", "pod/client")
	for command, want := range map[string]string{
		"/muster member list":                    "server1",
		"/muster image list":                     "busybox",
		"/muster token export-discovery /public": "/public/openid/v1/jwks",
		"echo '{apiVersion: v1, kind: ConfigMap, metadata: {name: own}}' | /muster apply -f -": "configmap/own created",
	} {
		if got := kubectl(t, "-n", "inpod", "exec", "client", "--", "sh", "-c", command); !strings.Contains(got, want) {
			t.Errorf("%s printed %q, want %q", command, got, want)
		}
	}
	kubectl(t, "-n", "inpod", "get", "configmap", "own")
}
