package objects_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// The first released version compares claim templates with their defaults, so they are
// stored with them until no such member can be in the cluster.
func TestClaimTemplatesByLevel(t *testing.T) {
	s, replica := objectstest.NewOver(t, objectstest.NewReplicaLevel1())
	const set = `, namespace: default, annotations: {kubectl.kubernetes.io/last-applied-configuration: "{}"}}, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}},
		volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}`
	shown := func(name string) string {
		put(t, s, "statefulset", `{metadata: {name: `+name+set)
		stored, err := s.Get(admin, target(t, s, "statefulset", name), "")
		if err != nil {
			t.Fatal(err)
		}
		text, err := stored.AppendJSON(nil)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	const claim = `"volumeClaimTemplates":[{"kind":"PersistentVolumeClaim","apiVersion":"v1","metadata":{"name":"data"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}`
	if text := shown("old"); !strings.Contains(text, claim+`,"volumeMode":"Filesystem"},"status":{"phase":"Pending"}}]`) {
		t.Errorf("at level 1: %s", text)
	}
	if err := replica.Raise(2); err != nil {
		t.Fatal(err)
	}
	if text := shown("new"); !strings.Contains(text, claim+`}}]`) {
		t.Errorf("at level 2: %s", text)
	}
}

// The first released version rejects every update of an object that has a field which it
// does not support, so nobody may set one at level 1.
func TestNewFieldsByLevel(t *testing.T) {
	const container = `containers: [{name: c, image: i}]`
	template := func(spec string) string {
		return `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {` + spec + `}}`
	}
	for _, c := range []struct{ kind, spec, path string }{
		{"pod", container + `, securityContext: {appArmorProfile: {type: Unconfined}}`, "spec.securityContext.appArmorProfile"},
		{"pod", `containers: [{name: c, image: i, securityContext: {appArmorProfile: {type: Unconfined}}}]`, "spec.containers[0].securityContext.appArmorProfile"},
		{"pod", container + `, volumes: [{name: v, emptyDir: {sizeLimit: 1Mi}}]`, "spec.volumes[0].emptyDir.sizeLimit"},
		{"pod", container + `, volumes: [{name: v, emptyDir: {medium: Memory, sizeLimit: 1Mi}}]`, ""},
		{"pod", `containers: [{name: c, image: i, resources: {requests: {ephemeral-storage: 1Mi}}}]`, ""},
		{"pod", `containers: [{name: c, image: i, resources: {limits: {ephemeral-storage: 1Mi}}}]`, "spec.containers[0].resources.limits[ephemeral-storage]"},
		{"pod", container + `, volumes: [{name: v, downwardAPI: {items: [{path: p, resourceFieldRef: {containerName: c, resource: limits.ephemeral-storage}}]}}]`,
			"spec.volumes[0].downwardAPI.items[0].resourceFieldRef.resource"},
		{"deployment", template(`containers: [{name: c, image: i, lifecycle: {preStop: {sleep: {seconds: 1}}}}]`), "spec.template.spec.containers[0].lifecycle.preStop"},
		{"deployment", template(container + `, topologySpreadConstraints: [{maxSkew: 1, topologyKey: k, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor}]`),
			"spec.template.spec.topologySpreadConstraints[0].nodeTaintsPolicy"},
		{"deployment", template(container + `, topologySpreadConstraints: [{maxSkew: 1, topologyKey: k, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Ignore}]`), ""},
		{"service", `ports: [{port: 80}], trafficDistribution: PreferClose`, "spec.trafficDistribution"},
		{"service", `ports: [{port: 80}], internalTrafficPolicy: Local`, "spec.internalTrafficPolicy"},
		{"service", `type: NodePort, externalTrafficPolicy: Local, ports: [{port: 80}]`, "spec.externalTrafficPolicy"},
		{"service", `ports: [{port: 80}], ipFamilyPolicy: PreferDualStack`, "spec.ipFamilyPolicy"},
	} {
		s, replica := objectstest.NewOver(t, objectstest.NewReplicaLevel1())
		to := target(t, s, c.kind, "new")
		obj := manifest(t, to, c.spec)
		_, err := s.Create(admin, to, obj, false)
		if c.path == "" {
			if err != nil {
				t.Errorf("%s {%s} at level 1: %v", c.kind, c.spec, err)
			}
			continue
		}
		if want := c.path + ": Forbidden: not supported until all servers run this version"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s {%s} at level 1: %v, want %s", c.kind, c.spec, err, want)
		}
		if err := replica.Raise(2); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Create(admin, to, obj, false); err != nil {
			t.Errorf("%s {%s} at level 2: %v", c.kind, c.spec, err)
		}
	}
}

// What has such a field at level 1 can be updated, and its controllers can make pods of it.
func TestKeptFieldsByLevel(t *testing.T) {
	s, _ := objectstest.NewOver(t, objectstest.NewReplicaLevel1())
	to := target(t, s, "deployment", "new")
	spec := func(replicas int, more string) string {
		return fmt.Sprintf(`replicas: %d, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [%s{name: c, image: i, lifecycle: {preStop: {sleep: {seconds: 1}}}}]}}`, replicas, more)
	}
	manager := objectstest.As(pki.Identity{User: pki.UserControllerManager})
	if _, err := s.Create(manager, to, manifest(t, to, spec(1, "")), false); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Update(admin, to, manifest(t, to, spec(2, "{name: first, image: i}, ")), false); err != nil {
		t.Errorf("with the field as before: %v", err)
	}
	_, err := s.Update(admin, to, manifest(t, to, spec(2, "{name: first, image: i, lifecycle: {postStart: {sleep: {seconds: 1}}}}, ")), false)
	if want := `containers[0].lifecycle.postStart: Forbidden: not supported until`; err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "preStop") {
		t.Errorf("with another field: %v, want %s", err, want)
	}
}

// No template contains a VolumeAttachment, so the level applies to the controller manager too.
func TestInlineAttachmentByLevel(t *testing.T) {
	s, replica := objectstest.NewOver(t, objectstest.NewReplicaLevel1())
	to, manager := target(t, s, "volumeattachment", "new"), objectstest.As(pki.Identity{User: pki.UserControllerManager})
	for _, level := range []uint32{2, 3} {
		if err := replica.Raise(level); err != nil {
			t.Fatal(err)
		}
		_, err := s.Create(manager, to, manifest(t, to, `attacher: a.example, nodeName: n1,
			source: {inlineVolumeSpec: {accessModes: [ReadWriteOnce], csi: {driver: a.example, volumeHandle: h}}}`), false)
		if rejected := err != nil && strings.Contains(err.Error(), "inlineVolumeSpec: Forbidden: not supported until"); (level == 2 && !rejected) || (level == 3 && err != nil) {
			t.Errorf("at level %d: %v", level, err)
		}
	}
}

// Finalizers that only this version takes away would keep objects for ever after the way back
// to the released one.
func TestProtectionByLevel(t *testing.T) {
	s, replica := objectstest.NewOver(t, objectstest.NewReplicaLevel1())
	to := target(t, s, "persistentvolumeclaim", "data")
	claim := manifest(t, to, `accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}`)
	manager := objectstest.As(pki.Identity{User: pki.UserControllerManager})
	if _, err := s.Create(admin, to, claim, false); err != nil {
		t.Fatal(err)
	}
	finalizers := func() []string {
		t.Helper()
		claim.SetFinalizers([]string{volumebinding.ClaimProtection, "example.com/own"})
		stored, err := s.Update(manager, to, claim, false)
		if err != nil {
			t.Fatal(err)
		}
		obj, err := stored.Decode()
		if err != nil {
			t.Fatal(err)
		}
		return obj.GetFinalizers()
	}
	if got := finalizers(); !slices.Equal(got, []string{"example.com/own"}) {
		t.Errorf("at level 1 the claim has finalizers %v", got)
	}
	if err := replica.Raise(2); err != nil {
		t.Fatal(err)
	}
	if got := finalizers(); len(got) != 2 {
		t.Errorf("at level 2 the claim has finalizers %v", got)
	}
}

func manifest(t *testing.T, to objects.Target, spec string) registry.Object {
	t.Helper()
	obj := to.Kind.New()
	if err := yaml.UnmarshalStrict([]byte(`{metadata: {name: `+to.Name+`, namespace: default}, spec: {`+spec+`}}`), obj); err != nil {
		t.Fatal(err)
	}
	return obj
}

func TestAnnotationsOfLevel6(t *testing.T) {
	const pod = `serviceAccountName: default, automountServiceAccountToken: false, containers: [{name: c, image: i}]`
	specs := map[string]string{"pod": pod, "service": `ports: [{port: 80}]`, "ingress": `rules: [{host: a.example}]`}
	for _, level := range []uint32{4, 5, 6} {
		s, replica := objectstest.NewOver(t, objectstest.NewReplicaLevel1())
		if err := replica.Raise(level); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct{ kind, key, value string }{
			{"ingress", ingressconfig.CompressionKey, "true"},
			{"ingress", ingressconfig.AuthRedirectsKey, "true"},
			{"ingress", ingressconfig.RateLimitsKey, "[]"},
			{"service", dockercompat.SourceAddress, "true"},
			{"pod", dockercompat.ContainerOptions, `{"c":{"tmpfs":{"/run":""}}}`},
		} {
			to := target(t, s, c.kind, "new")
			obj := manifest(t, to, specs[c.kind])
			obj.SetAnnotations(map[string]string{c.key: c.value})
			_, err := s.Create(admin, to, obj, true)
			if (level == 6 && err != nil) || (level < 6 && !strings.Contains(fmt.Sprint(err), "`muster upgrade confirm`")) {
				t.Errorf("%s with %s at level %d: %v", c.kind, c.key, level, err)
			}
		}
	}
}
