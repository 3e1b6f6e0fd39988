package apiserver_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

const (
	corePath = "/api/v1/namespaces/default/"
	appsPath = "/apis/apps/v1/namespaces/default/"

	plainSpec = `containers: [{name: a, image: a}]`
	hostSpec  = plainSpec + `, volumes: [{name: h, hostPath: {path: /var/lib/muster}}]`

	labelAdvice     = "`kubectl label --overwrite namespace default pod-security.kubernetes.io/enforce=privileged`"
	privilegedLabel = `{metadata: {labels: {pod-security.kubernetes.io/enforce: privileged}}}`
)

// tenancy has the users of the namespace default. The owner has the role cluster-admin there, and the operator has the
// role edit everywhere.
type tenancy struct {
	server                         *testServer
	admin, editor, owner, operator writer
}

// writer sends YAML, and expects an error with a text, or success for the text "".
type writer struct {
	t      *testing.T
	client *kubernetes.Clientset
}

func newTenancy(t *testing.T, change ...func(*apiserver.Config)) tenancy {
	t.Helper()
	t.Parallel()
	server := startServer(t, change...)
	user := func(name string) writer { return writer{t, server.client(t, pki.Identity{User: name})} }
	x := tenancy{server, writer{t, server.client(t, pki.AdminIdentity())}, user("editor"), user("owner"), user("operator")}
	bindRole(t, x.admin.client, "default", "edit", rbacv1.Subject{Kind: "User", Name: "editor"})
	bindRole(t, x.admin.client, "default", "cluster-admin", rbacv1.Subject{Kind: "User", Name: "owner"})
	x.bindEverywhere("edit", "operator")
	return x
}

func (x tenancy) bindEverywhere(role, user string) {
	x.admin.create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
		fmt.Sprintf(`{metadata: {name: %s}, roleRef: {kind: ClusterRole, name: %s}, subjects: [{kind: User, name: %[1]s}]}`, user, role), "")
}

func (w writer) send(verb, contentType, path, text, want string) {
	w.t.Helper()
	body, err := yaml.YAMLToJSON([]byte(text))
	if err != nil {
		w.t.Fatal(err)
	}
	request := w.client.CoreV1().RESTClient().Verb(verb).AbsPath(path).Param("fieldManager", "test")
	err = request.SetHeader("Content-Type", contentType).Body(body).Do(w.t.Context()).Error()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		w.t.Errorf("%s %s %s: got %v, want %q", verb, path, text, err, want)
	}
}

func (w writer) create(path, text, want string) {
	w.t.Helper()
	w.send("POST", "application/json", path, text, want)
}

func (w writer) patch(path, text, want string) {
	w.t.Helper()
	w.send("PATCH", string(types.StrategicMergePatchType), path, text, want)
}

// templateHolders returns an object of each kind from which a pod can come, by the path of its collection.
func templateHolders(name, spec string) map[string]string {
	meta := "metadata: {name: " + name + "}"
	template := "template: {metadata: {labels: {a: b}}, spec: {" + spec + "}}"
	set := "{" + meta + ", spec: {selector: {matchLabels: {a: b}}, " + template + "}}"
	job := "spec: {template: {spec: {restartPolicy: Never, " + spec + "}}}"
	return map[string]string{
		corePath + "pods":                            "{" + meta + ", spec: {" + spec + "}}",
		corePath + "podtemplates":                    "{" + meta + ", " + template + "}",
		corePath + "replicationcontrollers":          "{" + meta + ", spec: {" + template + "}}",
		appsPath + "deployments":                     set,
		appsPath + "replicasets":                     set,
		appsPath + "daemonsets":                      set,
		appsPath + "statefulsets":                    set,
		appsPath + "controllerrevisions":             "{" + meta + ", revision: 1, data: {spec: {" + template + "}}}",
		"/apis/batch/v1/namespaces/default/jobs":     "{" + meta + ", " + job + "}",
		"/apis/batch/v1/namespaces/default/cronjobs": "{" + meta + ", spec: {schedule: '@daily', jobTemplate: {" + job + "}}}",
	}
}

func (w writer) createAll(name, spec, want string) {
	w.t.Helper()
	for path, text := range templateHolders(name, spec) {
		w.create(path, text, want)
	}
}

func TestExceedingBaselineNeedsAClusterWidePermissionOrTheLabel(t *testing.T) {
	x := newTenancy(t)
	x.owner.createAll("plain", plainSpec, "")
	x.owner.createAll("host", hostSpec, `violates PodSecurity "baseline:latest": hostPath volumes (volume "h")`)
	x.admin.createAll("admin", hostSpec, "")
	deployment := templateHolders("host", hostSpec)[appsPath+"deployments"]
	x.editor.create(appsPath+"deployments", deployment, labelAdvice)
	x.editor.send("PATCH", string(types.ApplyYAMLPatchType), appsPath+"deployments/host",
		"{apiVersion: apps/v1, kind: Deployment, "+deployment[1:], labelAdvice)
	x.operator.create(appsPath+"deployments", deployment, "")
	x.editor.create(corePath+"pods", `{metadata: {name: d, annotations: {muster.io/container-options: '{"a": {"deviceRules": ["b 8:* rw"]}}'}},
  spec: {`+plainSpec+`}}`, "host devices")

	pod := &corev1.Pod{ObjectMeta: inDefault("grpc"), Spec: corev1.PodSpec{HostPID: true, Containers: []corev1.Container{{Name: "a", Image: "a"}}}}
	_, err := sdk.Create(t.Context(), x.server.sdkClient(t, func(c *sdk.Config) { c.Impersonate.User = "editor" }), pod)
	if got := finding.First(finding.OfRejection(err)); got.Args.Fault != finding.NeedsClusterPermission {
		t.Errorf("over gRPC: finding %+v of %v", got, err)
	}
	if _, err := sdk.Create(clientinfo.SendConfined(t.Context()), x.server.sdkClient(t), pod); !strings.Contains(fmt.Sprint(err), labelAdvice) {
		t.Errorf("a confined administrator: %v", err)
	}

	x.admin.patch("/api/v1/namespaces/default", privilegedLabel, "")
	x.owner.createAll("labelled", hostSpec, "")
}

func TestBoundaryWaitsForItsFeatureLevel(t *testing.T) {
	x := newTenancy(t, func(c *apiserver.Config) { c.Level = level.NamespaceBoundary - 1 })
	x.owner.createAll("host", hostSpec+", initContainers: [{name: b, image: muster.internal/other/app}]", "")
}

func TestEditorOperatesAPrivilegedWorkloadButDoesNotChangeIt(t *testing.T) {
	x := newTenancy(t)
	x.admin.createAll("host", hostSpec, "")
	x.editor.create(corePath+"pods", templateHolders("plain", plainSpec)[corePath+"pods"], "")
	const deployment, pod = appsPath + "deployments/host", corePath + "pods/host"
	const debugger = `{spec: {ephemeralContainers: [{name: debug, image: a, securityContext: {privileged: %v}}]}}`
	restart := func(value string) string {
		return `{spec: {template: {metadata: {annotations: {kubectl.kubernetes.io/restartedAt: "` + value + `"}}}}}`
	}
	for _, c := range []struct{ path, patch, want string }{
		{deployment, `{metadata: {labels: {a: b}, finalizers: [example.com/a]}, spec: {replicas: 3}}`, ""},
		{deployment + "/scale", `{spec: {replicas: 0}}`, ""},
		{deployment, restart("2026-01-01T00:00:00Z"), ""},
		{deployment, restart("2026-01-02T00:00:00.000+01:00"), ""},
		{deployment, restart("$(id)"), labelAdvice},
		{deployment, `{spec: {template: {spec: {containers: [{name: a, command: [sh]}]}}}}`, labelAdvice},
		{deployment, `{spec: {template: {spec: {volumes: null}}}}`, ""},
		{deployment, `{spec: {template: {spec: {hostNetwork: true}}}}`, labelAdvice},
		{pod, `{metadata: {labels: {a: b}, annotations: {note: a}}}`, ""},
		{pod, `{spec: {containers: [{name: a, image: b}]}}`, labelAdvice},
		{pod, `{metadata: {annotations: {pre.hook.backup.velero.io/command: sh}}}`, labelAdvice},
		{pod + "/status", `{metadata: {annotations: {post.hook.backup.velero.io/command: sh}}}`, labelAdvice},
		{pod + "/ephemeralcontainers", fmt.Sprintf(debugger, false), labelAdvice},
		{corePath + "pods/plain/ephemeralcontainers", fmt.Sprintf(debugger, true), "--profile baseline"},
		{corePath + "pods/plain/ephemeralcontainers", fmt.Sprintf(debugger, false), ""},
	} {
		x.owner.patch(c.path, c.patch, c.want)
	}
	x.editor.send("DELETE", "application/json", pod, "{}", "")
}

func TestEditorEntersAPodOnceItsPrivilegedInitContainerHasFinished(t *testing.T) {
	x := newTenancy(t)
	const pod = corePath + "pods/meshed"
	x.admin.create(corePath+"pods", `{metadata: {name: meshed}, spec: {nodeName: n1, `+plainSpec+`,
  initContainers: [{name: mesh, image: a, securityContext: {privileged: true}}]}}`, "")
	for exitCode, wantDenied := range []bool{false, true} {
		x.admin.patch(pod+"/status", fmt.Sprintf(`{status: {initContainerStatuses: [{name: mesh, state: {terminated: {exitCode: %d}}}]}}`, exitCode), "")
		exec := x.editor.client.CoreV1().RESTClient().Post().AbsPath(pod + "/exec")
		err := exec.Param("container", "a").Param("command", "id").Param("stdout", "true").Do(t.Context()).Error()
		if isDenied := strings.Contains(fmt.Sprint(err), labelAdvice); isDenied != wantDenied {
			t.Errorf("after exit code %d: got %v", exitCode, err)
		}
	}
}

func TestOnlyUsersWhoRunPodsEverywhereLabelANamespaceAsPrivileged(t *testing.T) {
	x := newTenancy(t)
	x.admin.create("/apis/rbac.authorization.k8s.io/v1/clusterroles",
		`{metadata: {name: namespaces}, rules: [{apiGroups: [""], resources: [namespaces, namespaces/status, podtemplates], verbs: ["*"]}]}`, "")
	x.bindEverywhere("namespaces", "editor")
	const denied = "requires the permission to create pods in all namespaces"
	x.editor.create("/api/v1/namespaces", strings.Replace(privilegedLabel, "labels", "name: new, labels", 1), denied)
	x.editor.create("/api/v1/namespaces", `{metadata: {name: new}}`, "")
	x.editor.patch("/api/v1/namespaces/new", privilegedLabel, denied)
	x.editor.patch("/api/v1/namespaces/new/status", privilegedLabel, denied)
	x.admin.patch("/api/v1/namespaces/new", privilegedLabel, "")
	x.editor.patch("/api/v1/namespaces/new", `{metadata: {labels: {team: a}}}`, "")
}

func TestServiceOfANamespacesUserCapturesNoTraffic(t *testing.T) {
	x := newTenancy(t)
	const service = corePath + "services/web"
	names := func(name string, shared bool) string {
		const format = `{metadata: {annotations: {muster.io/networks: '[{"name": "proxy", "label": "com.docker.compose.network/proxy", "shared": %v, "names": [%q]}]'}}}`
		return fmt.Sprintf(format, shared, name)
	}
	x.editor.create(corePath+"services", `{metadata: {name: web}, spec: {externalIPs: [192.0.2.7], ports: [{port: 80}]}}`, labelAdvice)
	x.operator.create(corePath+"services", `{metadata: {name: web}, spec: {type: LoadBalancer, externalIPs: [192.0.2.7], ports: [{port: 80}]}}`, "")
	x.editor.patch(service, `{spec: {selector: {a: b}}}`, "")
	x.editor.patch(service, `{spec: {externalIPs: [192.0.2.7, 192.0.2.8]}}`, `"192.0.2.8"`)
	x.owner.patch(service+"/status", `{status: {loadBalancer: {ingress: [{ip: 192.0.2.9}]}}}`, `"192.0.2.9"`)
	x.admin.patch(service+"/status", `{status: {loadBalancer: {ingress: [{ip: 192.0.2.9}]}}}`, "")
	x.editor.patch(service, `{spec: {externalIPs: [192.0.2.9]}}`, `"192.0.2.9"`)
	x.editor.patch(service, names("web", true), "")
	x.editor.patch(service, names("example.com", false), "")
	x.editor.patch(service, names("example.com", true), `domain name "example.com"`)

	x.admin.patch("/api/v1/namespaces/default", strings.Replace(privilegedLabel, "privileged", "baseline", 1), "")
	x.editor.patch(service, names("example.com", true), "")
	x.admin.patch("/api/v1/namespaces/default", privilegedLabel, "")
	x.editor.patch(service, `{spec: {externalIPs: [192.0.2.8]}}`, "")
}

func TestUserRolesWriteNoEndpoints(t *testing.T) {
	x := newTenancy(t)
	bindRole(t, x.admin.client, "default", "admin", rbacv1.Subject{Kind: "User", Name: "editor"})
	for _, path := range []string{corePath + "endpoints", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"} {
		x.editor.create(path, `{metadata: {name: web}}`, "cannot create resource")
		x.editor.patch(path+"/kubernetes", `{}`, "cannot patch resource")
	}
}

func TestNeighboursImageNeedsAClusterWidePermission(t *testing.T) {
	x := newTenancy(t)
	x.admin.patch("/api/v1/namespaces/default", privilegedLabel, "")
	const denied = `of namespace "other"`
	x.owner.createAll("own", `containers: [{name: a, image: muster.internal/default/app}]`, "")
	for _, spec := range []string{
		`containers: [{name: a, image: "muster.internal/other/app:1"}]`,
		plainSpec + `, initContainers: [{name: b, image: "Muster.Internal:443/other/app"}]`,
		plainSpec + `, volumes: [{name: v, image: {reference: muster.internal/other/files/conf}}]`,
	} {
		x.owner.createAll("foreign", spec, denied)
	}
	x.owner.patch(corePath+"pods/own/ephemeralcontainers", `{spec: {ephemeralContainers: [{name: debug, image: muster.internal/other/app}]}}`, denied)
	x.admin.createAll("shared", `containers: [{name: a, image: "muster.internal/other/app:1"}]`, "")
	x.editor.patch(appsPath+"deployments/shared", `{spec: {template: {spec: {containers: [{name: a, args: [a]}]}}}}`, "")
	x.editor.patch(appsPath+"deployments/shared", `{spec: {template: {spec: {containers: [{name: a, image: "muster.internal/other/app:2"}]}}}}`, denied)
}

func TestServerMarksTheRevisionsThatANamespacesUserWrites(t *testing.T) {
	x := newTenancy(t)
	const name = application.RecordPrefix + "compose.shop"
	x.admin.create(corePath+"secrets", `{metadata: {name: `+name+`}, stringData: {"1": a, "2": a}}`, "")
	for _, c := range []struct {
		user        writer
		patch, want string
	}{
		{x.editor, `{stringData: {"2": b, "3": b}}`, "2,3"},
		{x.editor, `{metadata: {annotations: null}}`, "2,3"},
		{x.admin, `{stringData: {"3": c, "4": c}}`, "2"},
		{x.operator, `{data: {"2": null}, stringData: {"5": d}}`, ""},
	} {
		c.user.patch(corePath+"secrets/"+name, c.patch, "")
		secret, err := sdk.Get[*corev1.Secret](t.Context(), x.server.sdkClient(t), "default", name)
		if err != nil {
			t.Fatal(err)
		}
		if got := secret.Annotations[application.ConfinedAnnotation]; got != c.want {
			t.Errorf("after %s: marked %q, want %q", c.patch, got, c.want)
		}
	}
}

func TestProvisionerCreatesHelperPodsWithHostPaths(t *testing.T) {
	x := newTenancy(t)
	helper := templateHolders("helper", hostSpec)[corePath+"pods"]
	x.editor.create(corePath+"pods", helper, labelAdvice)
	x.admin.create("/apis/rbac.authorization.k8s.io/v1/clusterroles",
		`{metadata: {name: volumes}, rules: [{apiGroups: [""], resources: [persistentvolumes], verbs: [create]}]}`, "")
	x.bindEverywhere("volumes", "editor")
	x.editor.create(corePath+"pods", helper, "")
}
