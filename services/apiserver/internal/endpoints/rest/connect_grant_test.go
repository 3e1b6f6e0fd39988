package rest_test

import (
	"encoding/json"
	"io"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"k8s.io/client-go/tools/remotecommand"

	"github.com/musterhq/muster/internal/model/agentexec"
)

// grantOf returns the grant that the agent receives, or the error. The user "" is an administrator.
func (d *door) grantOf(t *testing.T, pod, user string, command []string) string {
	t.Helper()
	var out strings.Builder
	query := url.Values{"stdout": {"true"}, "command": command}
	e := d.executors(t, pod+"/exec?"+query.Encode(), user)["SPDY"]
	if err := e.StreamWithContext(t.Context(), remotecommand.StreamOptions{Stdout: &out}); err != nil {
		return err.Error()
	}
	return out.String()
}

func (d *door) allow(t *testing.T, user, resources string) {
	t.Helper()
	const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/"
	name := `{"metadata": {"name": "` + user + `"}, `
	d.put(t, rbac+"roles", json.RawMessage(name+`"rules": [{"apiGroups": [""], "verbs": ["create"], "resources": [`+resources+`]}]}`), false)
	d.put(t, rbac+"rolebindings", json.RawMessage(name+`"roleRef": {"kind": "Role", "name": "`+user+`"},
		"subjects": [{"kind": "User", "name": "`+user+`"}]}`), false)
}

const restrictedPod = `{"metadata": {"name": "safe"}, "spec": {"nodeName": "n1",
	"securityContext": {"runAsNonRoot": true, "runAsUser": 1000, "seccompProfile": {"type": "RuntimeDefault"}},
	"containers": [{"name": "main", "image": "a", "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}}`

func TestGrantFollowsRBACAndPodSecurity(t *testing.T) {
	d := openWithPods(t)
	d.put(t, "/api/v1/namespaces/default/pods", json.RawMessage(restrictedPod), false)
	d.allow(t, "operator", `"pods/exec"`)
	d.allow(t, "editor", `"pods/exec", "pods"`)
	requests := []agentexec.Request{{User: "0", Command: []string{"id"}}, {Files: &agentexec.FileRequest{Operation: agentexec.Read}}}
	for _, c := range []struct{ level, pod, user, want string }{
		{"privileged", "safe", "editor", "others=true root=true"},
		{"privileged", "safe", "operator", "others=false root=false another user than the container's requires the permission to create pods"},
		{"privileged", "safe", "stranger", `cannot create resource "pods/exec"`},
		{"baseline", "safe", "editor", "others=true root=true"},
		{"restricted", "safe", "editor", `others=true root=false with this user, pods "safe" is forbidden: violates PodSecurity`},
		{"restricted", "safe", "", "others=true root=false"},
		{"restricted", "up", "editor", "others=false root=false"}, // The pod predates the label.
	} {
		label := `{"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "` + c.level + `"}}}`
		d.call(t, "PATCH", "/api/v1/namespaces/default", label, "Content-Type: application/merge-patch+json")
		for _, request := range requests {
			if got := d.grantOf(t, c.pod, c.user, request.Encode()); !strings.Contains(got, c.want) {
				t.Errorf("%+v: got %q", c, got)
			}
		}
	}
	if got := d.grantOf(t, "safe", "", []string{agentexec.Program, `{"root": true}`, "id"}); !strings.Contains(got, "invalid command") {
		t.Errorf("an unknown field: got %q", got)
	}
}

func TestOnlyClusterWideUsersEnterAPodWithAccessToItsNode(t *testing.T) {
	d := openWithPods(t)
	const pods = "/api/v1/namespaces/default/pods"
	for name, spec := range map[string]string{"network": `"hostNetwork": true`, "pid": `"hostPID": true`, "plain": `"hostPID": false`} {
		d.put(t, pods, json.RawMessage(`{"metadata": {"name": "`+name+`"}, "spec": {`+spec+`, "containers": [{"name": "main", "image": "a"}]}}`), false)
	}
	d.allow(t, "editor", `"pods/exec", "pods/attach", "pods/portforward"`)
	// A request that is admitted lacks only the upgrade.
	const admitted, denied = "Upgrade request required", "kubectl label --overwrite namespace default"
	expect := func(user, path, want string) {
		t.Helper()
		request := httptest.NewRequestWithContext(t.Context(), "POST", d.URL+pods+path, nil)
		request.RequestURI = ""
		response, err := as{user, d.Client().Transport}.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if got, _ := io.ReadAll(response.Body); !strings.Contains(string(got), want) {
			t.Errorf("%s as %q: got %s, want %q", path, user, got, want)
		}
	}
	expect("editor", "/plain/exec", admitted)
	expect("editor", "/pid/portforward", admitted)
	restricted := []string{"/pid/exec", "/pid/attach", "/network/portforward"}
	for _, path := range restricted {
		expect("editor", path, denied)
		expect("", path, admitted)
	}
	label := `{"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}}`
	d.call(t, "PATCH", "/api/v1/namespaces/default", label, "Content-Type: application/merge-patch+json")
	for _, path := range restricted {
		expect("editor", path, admitted)
	}
}
