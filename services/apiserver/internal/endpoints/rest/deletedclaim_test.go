package rest_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestDataOfDeletedClaimsIsGuarded(t *testing.T) {
	const (
		core, apps = "/api/v1/namespaces/shop/", "/apis/apps/v1/namespaces/shop/"
		claim, pv  = core + "persistentvolumeclaims/data", "/api/v1/persistentvolumes/pv"
		pod, set   = core + "pods/db-1", apps + "statefulsets/db"
		job        = "/apis/batch/v1/namespaces/shop/jobs"
		scaler     = "/apis/autoscaling/v1/namespaces/shop/horizontalpodautoscalers"
		containers = `"containers":[{"name":"c","image":"i"}]`
		workload   = `"replicas":3,"selector":{"matchLabels":{"a":"b"}},"template":{"metadata":{"labels":{"a":"b"}},"spec":{` + containers + `}}`
		restart    = `{"spec":{"template":{"metadata":{"annotations":{"restartedAt":"now"}}}}}`
		rescue     = "kubectl patch pv pv"
	)
	d := open(t)
	call := func(method, path, body string) (code int, text string) {
		t.Helper()
		media := "application/json"
		if method == http.MethodPatch {
			media = "application/merge-patch+json"
		}
		response, body := d.call(t, method, path, body, "Content-Type: "+media)
		if response.StatusCode == http.StatusForbidden {
			return response.StatusCode, body
		}
		if response.StatusCode >= 300 {
			t.Fatalf("%s %s: %s", method, path, body)
		}
		return response.StatusCode, strings.Join(response.Header.Values("Warning"), " ")
	}
	owned := func(name, kind, owner, spec string) string {
		const format = `{"metadata":{"name":%q,
			"ownerReferences":[{"apiVersion":"apps/v1","kind":%q,"name":%q,"uid":"1","controller":true}]},"spec":{%s}}`
		return fmt.Sprintf(format, name, kind, owner, spec)
	}
	call("POST", "/api/v1/namespaces", `{"metadata":{"name":"shop"}}`)
	call("POST", "/api/v1/nodes", `{"metadata":{"name":"n"}}`)
	call("POST", "/api/v1/persistentvolumes", `{"metadata":{"name":"pv"},"spec":{"accessModes":["ReadWriteOnce"],"capacity":{"storage":"1"},
		"persistentVolumeReclaimPolicy":"Delete","csi":{"driver":"d","volumeHandle":"h"},"claimRef":{"namespace":"shop","name":"data"}}}`)
	call("POST", core+"persistentvolumeclaims", `{"metadata":{"name":"data"},"spec":{"accessModes":["ReadWriteOnce"],"volumeName":"pv",
		"resources":{"requests":{"storage":"1"}}}}`)
	call("PATCH", pv+"/status", `{"status":{"phase":"Bound"}}`)
	call("PATCH", claim+"/status", `{"status":{"phase":"Bound"}}`)
	if _, text := call("DELETE", claim+"?dryRun=All", ""); text != "" {
		t.Errorf("an unused PVC: %s", text)
	}
	call("POST", apps+"statefulsets", `{"metadata":{"name":"db"},"spec":{`+workload+`}}`)
	call("POST", apps+"deployments", `{"metadata":{"name":"web"},"spec":{`+workload+`}}`)
	call("POST", apps+"deployments", `{"metadata":{"name":"other"},"spec":{`+workload+`}}`)
	call("POST", apps+"replicasets", owned("web-h", "Deployment", "web", workload))
	const mounts = `"nodeName":"n","volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"data"}}],` + containers
	call("POST", core+"pods", owned("db-1", "StatefulSet", "db", mounts))
	call("POST", core+"pods", owned("web-h-x", "ReplicaSet", "web-h", mounts))
	call("POST", apps+"daemonsets", `{"metadata":{"name":"logs"},"spec":{`+strings.TrimPrefix(workload, `"replicas":3,`)+`}}`)
	call("POST", core+"pods", owned("logs-x", "DaemonSet", "logs", mounts))
	call("POST", job, `{"metadata":{"name":"load"},"spec":{"template":{"spec":{"restartPolicy":"Never",`+containers+`}}}}`)
	call("POST", core+"pods", owned("load-x", "Job", "load", mounts))
	call("POST", scaler, `{"metadata":{"name":"web"},"spec":{"maxReplicas":5,
		"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"web"}}}`)
	call("PATCH", scaler+"/web/status", `{"status":{"currentReplicas":3}}`)
	for _, path := range []string{pv, claim} {
		if _, text := call("DELETE", path, ""); !strings.Contains(text, rescue) {
			t.Errorf("delete %s: warning %q", path, text)
		}
	}

	changes := []struct {
		method, path, body string
		ends               bool
	}{
		{"DELETE", pod, "", true},
		{"POST", pod + "/eviction", `{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"db-1"}}`, true},
		{"DELETE", "/api/v1/nodes/n", "", true},
		{"DELETE", set, "", true},
		{"DELETE", set, `{"propagationPolicy":"Orphan","dryRun":["All"]}`, false},
		{"PATCH", set, restart, true},
		{"PATCH", set + "/scale", `{"spec":{"replicas":1}}`, true},
		{"PATCH", set + "/scale", `{"spec":{"replicas":2}}`, false},
		{"PATCH", set, `{"metadata":{"labels":{"c":"d"}}}`, false},
		{"PATCH", apps + "deployments/web", restart, true},
		{"PATCH", apps + "deployments/web/scale", `{"spec":{"replicas":4}}`, false},
		{"PATCH", apps + "deployments/other", restart, false},
		{"PATCH", apps + "daemonsets/logs", restart, true},
		{"PATCH", apps + "daemonsets/logs", `{"spec":{"updateStrategy":{"type":"OnDelete"}}}`, false},
		{"PATCH", job + "/load", `{"spec":{"suspend":true}}`, true},
		{"PATCH", job + "/load", `{"spec":{"parallelism":2}}`, false},
		{"DELETE", job + "/load", `{"propagationPolicy":"Background","dryRun":["All"]}`, true},
		{"PATCH", scaler + "/web", `{"spec":{"maxReplicas":2}}`, true},
		{"PATCH", scaler + "/web", `{"spec":{"maxReplicas":3}}`, false},
	}
	for _, c := range changes {
		for _, manager := range []string{"kubectl", "muster-dashboard", "muster", "muster-manifests", "muster-compose", "muster-compose-restart"} {
			rejected := c.ends && (manager == "muster-dashboard" || (manager != "kubectl" && c.method == "PATCH"))
			code, text := call(c.method, c.path+"?dryRun=All&fieldManager="+manager, c.body)
			if (code == http.StatusForbidden) != rejected || strings.Contains(text, rescue) != c.ends {
				t.Errorf("%s: %s %s %s: %d %s", manager, c.method, c.path, c.body, code, text)
			}
		}
	}

	call("PATCH", pv, `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
	code, text := call("PATCH", set+"?fieldManager=muster-dashboard", restart)
	if code != http.StatusOK || !strings.Contains(text, "retained") {
		t.Errorf("with Retain: %d %s", code, text)
	}

	call("PATCH", pv, `{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}`)
	call("DELETE", "/api/v1/namespaces/shop", "")
	if code, text := call("DELETE", "/api/v1/nodes/n?fieldManager=muster-dashboard", ""); code != http.StatusOK || text != "" {
		t.Errorf("while the namespace is being deleted: %d %s", code, text)
	}
}
