package policy_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

const definition = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: tests.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Test, plural: tests}
  versions:
  - {name: v1, served: true, storage: true, schema: &s {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {a: {type: integer}, b: {type: integer}}}}}}}
  - {name: v2, served: true, storage: false, schema: *s}
`

// Not all that is decided about is an object that is stored whole.
func TestRequests(t *testing.T) {
	w := newWorld(t, `apiVersion: apps/v1
kind: Deployment
metadata: {name: d}
spec: {replicas: 1, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: c}
---
`+definition+`
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: all}
spec:
  matchConstraints: {resourceRules: [{apiGroups: ["*"], apiVersions: ["*"], operations: ["*"], resources: ["*", "*/scale", "*/exec"]}]}
  validations: [{expression: "false", messageExpression: "[request.operation, request.resource.resource, has(request.subResource) ? request.subResource : '-', request.kind.kind, object == null ? 'nothing' : string(object.kind)].join(' ')"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: all}
spec: {policyName: all, validationActions: [Deny]}`)
	target := func(kind, name, sub string) objects.Target {
		k, ok := w.objects.Kinds().ByShortName(kind)
		if !ok {
			t.Fatalf("no kind %s", kind)
		}
		return objects.Target{Kind: k, Namespace: "default", Name: name, Subresource: sub}
	}
	for want, act := range map[string]func() error{
		"CREATE tests - Test Test": func() error {
			_, err := w.create(`{apiVersion: example.com/v1, kind: Test, metadata: {name: t}}`)
			return err
		},
		"CREATE namespaces - Namespace Namespace": func() error {
			_, err := w.create(`{apiVersion: v1, kind: Namespace, metadata: {name: new}}`)
			return err
		},
		"DELETE configmaps - ConfigMap nothing": func() error {
			_, err := w.objects.Delete(w.context(), target("cm", "c", ""), metav1.DeleteOptions{})
			return err
		},
		"UPDATE deployments scale Scale Scale": func() error {
			scale := &autoscalingv1.Scale{APIVersion: "autoscaling/v1", Kind: "Scale", Name: "d", Namespace: "default", Spec: autoscalingv1.ScaleSpec{Replicas: 3}}
			_, err := w.objects.Update(w.context(), target("deploy", "d", "scale"), scale, false)
			return err
		},
		"CONNECT pods exec PodExecOptions PodExecOptions": func() error {
			return w.objects.Connect(w.context(), target("po", "p", "exec"), &corev1.PodExecOptions{Command: []string{"sh"}})
		},
	} {
		if err := act(); err == nil || !strings.HasSuffix(err.Error(), "ValidatingAdmissionPolicy 'all' with binding 'all' denied request: "+want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	// The way out stays open.
	policies := target("validatingadmissionpolicy", "all", "")
	policies.Namespace = ""
	if _, err := w.objects.Delete(w.context(), policies, metav1.DeleteOptions{}); err != nil {
		t.Error(err)
	}
	if _, err := w.objects.Delete(w.context(), target("cm", "c", ""), metav1.DeleteOptions{}); err != nil {
		t.Errorf("without the policy: %v", err)
	}
}

// A policy sees objects of a kind that a user defined, in the version that it names.
func TestCustomResources(t *testing.T) {
	const match = `matchConstraints: {resourceRules: [{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [tests]}]}`
	w := newWorld(t, definition+`
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: m}
spec:
  `+match+`
  reinvocationPolicy: Never
  mutations:
  - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{spec: Object.spec{b: object.spec.a + 1}}"}}
  - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/metadata/labels', value: {'seen': object.apiVersion.split('/')[1]}}]"}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: m}
spec: {policyName: m}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: v}
spec:
  `+match+`
  validations: [{expression: "object.spec.b < 5 && object.apiVersion == request.kind.group + '/v1' && request.requestKind.version == 'v2'", message: much}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: v}
spec: {policyName: v, validationActions: [Deny]}`)
	obj, err := w.create(`{apiVersion: example.com/v2, kind: Test, metadata: {name: t}, spec: {a: 3}}`)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(obj)
	if err != nil {
		t.Fatal(err)
	}
	var got struct {
		APIVersion string
		Metadata   struct{ Labels map[string]string }
		Spec       map[string]int
	}
	if err := json.Unmarshal(text, &got); err != nil {
		t.Fatal(err)
	}
	if want := "{example.com/v2 {map[seen:v1]} map[a:3 b:4]}"; fmt.Sprint(got) != want {
		t.Errorf("stored %v, want %s", got, want)
	}
	const refused = `tests.example.com "u" is forbidden: ValidatingAdmissionPolicy 'v' with binding 'v' denied request: much`
	if _, err := w.create(`{apiVersion: example.com/v2, kind: Test, metadata: {name: u}, spec: {a: 4}}`); err == nil || err.Error() != refused {
		t.Errorf("refused with %v", err)
	}
}

// A policy that a transaction would have stored is not kept in mind when it was not.
func TestDryRunOfPolicies(t *testing.T) {
	w := newWorld(t, policies("Validating", `  validations: [{expression: "true"}]`, "validationActions: [Deny]"))
	var changes []objects.Change
	for manifest := range strings.SplitSeq(strings.ReplaceAll(policies("Validating", `  validations: [{expression: "false"}]`, "validationActions: [Deny]"), "{name: ", "{name: other-"), "\n---\n") {
		target, obj := w.read(strings.ReplaceAll(manifest, "policyName: p", "policyName: other-p"))
		changes = append(changes, objects.Change{Target: target, Create: obj})
	}
	const c = `{apiVersion: v1, kind: ConfigMap, metadata: {name: c}}`
	target, obj := w.read(c)
	if _, err := w.objects.Transact(w.context(), append(changes, objects.Change{Target: target, Create: obj}), true); err != nil {
		t.Fatal(err)
	}
	if _, err := w.create(c); err != nil {
		t.Errorf("refused by a policy that was never stored: %v", err)
	}
}
