package objects_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

const (
	gpuRequest    = `devices: {requests: [{name: a, exactly: {deviceClassName: gpu}}]}`
	gpuAllocation = `allocation: {devices: {results: [{request: a, driver: gpu.example.com, pool: p, device: d}]},
		nodeSelector: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [n1]}]}]}}`
)

var asScheduler = objectstest.As(pki.Identity{User: pki.UserScheduler})

// changes builds and applies changes from YAML.
type changes struct {
	t *testing.T
	s *objects.Service
}

func (c changes) create(kind, manifest string) objects.Change {
	c.t.Helper()
	to := target(c.t, c.s, kind, "")
	obj := to.Kind.New()
	if err := yaml.UnmarshalStrict([]byte(manifest), obj); err != nil {
		c.t.Fatal(err)
	}
	return objects.Change{Target: to, Create: obj}
}

func (c changes) patch(kind, name, subresource, patch string) objects.Change {
	c.t.Helper()
	to := target(c.t, c.s, kind, name)
	to.Subresource = subresource
	data, err := yaml.YAMLToJSON([]byte(patch))
	if err != nil {
		c.t.Fatal(err)
	}
	return objects.Change{Target: to, Patch: &objects.Patch{Type: types.MergePatchType, Data: data}}
}

func (c changes) delete(kind, name string) objects.Change {
	return objects.Change{Target: target(c.t, c.s, kind, name), Delete: &metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}}
}

// do commits a transaction, which must fail with an error that contains want, or succeed if want is empty.
func (c changes) do(ctx context.Context, want string, list ...objects.Change) []objects.Outcome {
	c.t.Helper()
	outcomes, err := c.s.Transact(ctx, list, false)
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		c.t.Fatalf("got the error %v, want %q", err, want)
	}
	return outcomes
}

func TestDeviceKindsAreStored(t *testing.T) {
	s, _ := objectstest.New(t)
	c := changes{t, s}
	for kind, spec := range map[string]string{
		"deviceclass": ``, "resourceclaim": gpuRequest, "resourceclaimtemplate": `spec: {}`, "devicetaintrule": `taint: {key: k, effect: None}`,
		"resourceslice": `driver: d, pool: {name: p, resourceSliceCount: 1}, allNodes: true`,
	} {
		c.do(admin, "", c.create(kind, `{metadata: {name: a}, spec: {`+spec+`}}`))
	}
}

func TestAdminAccessNeedsNamespaceLabel(t *testing.T) {
	s, _ := objectstest.New(t)
	c := changes{t, s}
	const spec = `spec: {devices: {requests: [{name: a, exactly: {deviceClassName: gpu, adminAccess: true}}]}}`
	label := func(value string) {
		c.do(admin, "", c.patch("namespace", "default", "", `metadata: {labels: {resource.kubernetes.io/admin-access: "`+value+`"}}`))
	}
	c.do(admin, "", c.create("resourceclaim", `{metadata: {name: plain}, spec: {`+gpuRequest+`}}`))
	for _, want := range []string{"adminAccess: Forbidden: admin access to devices requires the `resource.kubernetes.io/admin-access: true` label", ""} {
		c.do(admin, want, c.create("resourceclaim", `{metadata: {name: a}, `+spec+`}`))
		c.do(admin, want, c.create("resourceclaimtemplate", `{metadata: {name: a}, spec: {`+spec+`}}`))
		c.do(admin, want, c.patch("resourceclaim", "plain", "status", `status: {allocation: {devices: {results: [{request: a, driver: d, pool: p, device: d, adminAccess: true}]}}}`))
		label("true")
	}
	label("false") // Existing claims can still be released.
	c.do(admin, "", c.patch("resourceclaim", "a", "", `metadata: {labels: {a: b}}`))
	c.do(admin, "", c.patch("resourceclaim", "plain", "status", `status: {reservedFor: [{resource: pods, name: p, uid: u}]}`))
}

func TestClaimStatusPermissions(t *testing.T) {
	s, _ := objectstest.New(t)
	c := changes{t, s}
	const driver = "system:serviceaccount:default:driver"
	on := func(node string) context.Context {
		return access.WithUser(t.Context(), access.User{Name: driver, Extra: map[string][]string{"authentication.kubernetes.io/node-name": {node}}})
	}
	c.do(admin, "",
		c.create("resourceclaim", `{metadata: {name: a}, spec: {`+gpuRequest+`}}`),
		c.create("role", `{metadata: {name: driver}, rules: [{apiGroups: [resource.k8s.io], resources: [resourceclaims/status, resourceclaims/binding], verbs: [patch]},
			{apiGroups: [resource.k8s.io], resources: [resourceclaims/driver], verbs: ["associated-node:patch"], resourceNames: [gpu.example.com]}]}`),
		c.create("rolebinding", `{metadata: {name: driver}, roleRef: {kind: Role, name: driver}, subjects: [{kind: User, name: "`+driver+`"}]}`))
	status := func(fields string) objects.Change {
		return c.patch("resourceclaim", "a", "status", `status: {`+fields+`}`)
	}
	const report = `devices: [{driver: gpu.example.com, pool: p, device: d}]`

	c.do(on("n1"), `requires resource="resourceclaims/binding", verb="patch" permission`, status(gpuAllocation)) // A namespaced role is not enough.
	c.do(asScheduler, "", status(gpuAllocation))
	c.do(asScheduler, `requires resource="resourceclaims/driver"`, status(report))
	c.do(on("n2"), `verb="[arbitrary-node:patch]" permission`, status(report))
	c.do(on("n1"), `verb="[associated-node:patch arbitrary-node:patch]" permission`, status(`devices: [{driver: other, pool: p, device: d}]`))
	c.do(on("n1"), "", status(report))
	c.do(on("n2"), `requires resource="resourceclaims/driver"`, status(`devices: null`))
	c.do(asScheduler, "", status(`reservedFor: [{resource: pods, name: p, uid: u}]`))
	c.do(objectstest.As(pki.Identity{User: pki.UserControllerManager}), "", status(`allocation: null, reservedFor: null`))
}

// Drivers apply their devices' status without a shareID, although it is one of the list's keys.
func TestApplyClaimStatus(t *testing.T) {
	s, _ := objectstest.New(t)
	c := changes{t, s}
	apply := func(name, manager, status string) *resourcev1.ResourceClaim {
		t.Helper()
		change := c.patch("resourceclaim", name, "status", `{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: `+name+`}, status: {`+status+`}}`)
		change.Patch.Type, change.Manager = types.ApplyYAMLPatchType, manager
		return decode[*resourcev1.ResourceClaim](t, c.do(admin, "", change)[0].Object)
	}
	for _, name := range []string{"empty", "shared"} {
		c.do(admin, "", c.create("resourceclaim", `{metadata: {name: `+name+`}, spec: {`+gpuRequest+`}}`))
	}
	if apply("empty", "scheduler", `allocation: {}`).Status.Allocation == nil {
		t.Error("an empty allocation was dropped")
	}
	apply("shared", "scheduler", `allocation: {devices: {results: [{request: a, driver: a, pool: p, device: d}, {request: a, driver: b, pool: p, device: d}]}}`)
	apply("shared", "a", `devices: [{driver: a, pool: p, device: d, data: {x: 1}}]`)
	if devices := apply("shared", "b", `devices: [{driver: b, pool: p, device: d}]`).Status.Devices; len(devices) != 2 {
		t.Errorf("two drivers reported %+v", devices)
	}
}

// A device that a pod requests as an extended resource counts once, at every step of the pod's life.
func TestQuotaOfExtendedResourceClaims(t *testing.T) {
	s, _ := objectstest.New(t)
	c := changes{t, s}
	limit := func(name string) objects.Change {
		return c.create("resourcequota", `{metadata: {name: `+name+`}, spec: {hard: {requests.example.com/gpu: 2,
			requests.deviceclass.resource.kubernetes.io/gpu: 9, gpu.deviceclass.resource.k8s.io/devices: 9}}}`)
	}
	used := func(name, want string) {
		t.Helper()
		stored, err := s.Get(admin, target(t, s, "resourcequota", name), "")
		if err != nil {
			t.Fatal(err)
		}
		list := decode[*corev1.ResourceQuota](t, stored).Status.Used
		got := fmt.Sprint(list.Name("requests.example.com/gpu", ""), list.Name("requests.deviceclass.resource.kubernetes.io/gpu", ""),
			list.Name("gpu.deviceclass.resource.k8s.io/devices", ""))
		if got != want {
			t.Fatalf("used %s, want %s", got, want)
		}
	}
	c.do(admin, "", limit("first"), c.create("deviceclass", `{metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}`))
	c.do(admin, "", c.create("resourceclaim", `{metadata: {name: plain}, spec: {`+gpuRequest+`}}`))
	used("first", "1 1 1")
	pod := decode[*corev1.Pod](t, c.do(admin, "", c.create("pod", `{metadata: {name: p}, spec: {containers: [{name: c, image: i, resources: {limits: {example.com/gpu: 1}}}]}}`))[0].Object)
	used("first", "2 1 1")
	claimOf := func(name string) objects.Change {
		return c.create("resourceclaim", `{metadata: {name: `+name+`, annotations: {resource.kubernetes.io/extended-resource-claim: "true"},
			ownerReferences: [{apiVersion: v1, kind: Pod, name: p, uid: "`+string(pod.UID)+`", controller: true}]}, spec: {`+gpuRequest+`}}`)
	}
	c.do(admin, "exceeded quota", c.create("resourceclaim", `{metadata: {name: more}, spec: {`+gpuRequest+`}}`))
	c.do(admin, "exceeded quota", claimOf("one"), claimOf("two"))
	bind := objects.Change{Target: target(t, s, "pod", "p"), Create: &corev1.Binding{Name: "p", Target: corev1.ObjectReference{Name: "n1"}}}
	bind.Target.Subresource = "binding"
	c.do(asScheduler, "", claimOf("of-p"), c.patch("resourceclaim", "of-p", "status", `status: {`+gpuAllocation+`}`),
		c.patch("pod", "p", "status", `status: {extendedResourceClaimStatus: {resourceClaimName: of-p, requestMappings: [{containerName: c, resourceName: example.com/gpu, requestName: a}]}}`), bind)
	used("first", "2 2 2")
	c.do(admin, "exceeded quota", claimOf("again"))

	c.do(admin, "", limit("recounted"))
	c.do(admin, "", c.delete("pod", "p"))
	used("recounted", "2 2 2")
	c.do(admin, "", c.delete("resourceclaim", "of-p"))
	used("first", "1 1 1")
}
