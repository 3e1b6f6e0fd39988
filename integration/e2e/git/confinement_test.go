//go:build e2e

package git_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

func TestCommitHasOnlyItsServiceAccountsPermissions(t *testing.T) {
	s := sharedSource(t, "confined")
	s.repository.Commit("first", files{"good/all.yaml": configMap("good", "1")})
	s.add("--path=*")
	s.kubectl("create", "configmap", "neighbor", "--namespace=default", "--from-literal=value=1")
	defer s.kubectl("delete", "configmap", "neighbor", "--namespace=default")
	const binding = `apiVersion: rbac.authorization.k8s.io/v1
kind: %s
metadata: {name: confined}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: muster-git-confined, namespace: confined}]`
	s.repository.Commit("exceed the permissions", files{
		"neighbor/all.yaml":          configMap("partial", "1") + configMap("neighbor, namespace: default", "2"),
		"overlay/kustomization.yaml": "namespace: default\nresources: [all.yaml]",
		"overlay/all.yaml":           configMap("overlay", "1"),
		"cluster-role/all.yaml":      fmt.Sprintf(binding, "ClusterRoleBinding"),
		"role/all.yaml":              fmt.Sprintf(binding, "RoleBinding"),
		"level/all.yaml":             "apiVersion: v1\nkind: Namespace\nmetadata: {name: confined, labels: {pod-security.kubernetes.io/enforce: privileged}}",
		"pod/all.yaml":               "apiVersion: v1\nkind: Pod\nmetadata: {name: p}\nspec: {hostPID: true, containers: [{name: c, image: busybox}]}",
		"privileged/compose.yaml":    composeFile("a", "privileged: true"),
		"settings/all.yaml":          configMap(gitstatus.Name(s.name), "1"),
	})
	s.syncFails()
	s.expectFailures(map[string]string{
		"neighbor": "forbidden", "overlay": "forbidden", "cluster-role": "forbidden", "role": "forbidden", "level": "forbidden",
		"pod": "baseline", "privileged": "baseline", "settings": gitstatus.Name(s.name),
	})
	s.expectAbsent("configmap/partial", "clusterrolebinding/confined", "rolebinding/confined")
	s.expectAbsent("configmap/overlay", "--namespace=default")
	s.expectAbsent("pod/p", "deployment/a")
	s.expectField("namespace/confined", `.metadata.labels.pod-security\.kubernetes\.io/enforce`, "baseline")
	expectText(t, s.kubectl("get", "configmap/neighbor", "--namespace=default", "-o", "yaml"), `value: "1"`)
}
