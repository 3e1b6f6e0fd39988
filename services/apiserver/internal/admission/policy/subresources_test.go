package policy_test

import (
	"fmt"
	"testing"

	autoscalingv1 "k8s.io/api/autoscaling/v1"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// Policies also change what is written through a subresource that has an object of its own.
func TestScaleIsChanged(t *testing.T) {
	for _, mutation := range []string{
		`{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{spec: Object.spec{replicas: 2}}"}}`,
		`{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'replace', path: '/spec/replicas', value: 2}]"}}`,
	} {
		w := newWorld(t, `apiVersion: apps/v1
kind: Deployment
metadata: {name: d}
spec: {replicas: 1, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: tests.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Test, plural: tests}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}}
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {replicas: {type: integer}}}, status: {type: object, properties: {replicas: {type: integer}}}}}}
---
{apiVersion: example.com/v1, kind: Test, metadata: {name: d}, spec: {replicas: 1}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: most}
spec:
  matchConstraints: {resourceRules: [{apiGroups: ["*"], apiVersions: ["*"], operations: [UPDATE], resources: ["*/scale"]}]}
  reinvocationPolicy: Never
  mutations: [`+mutation+`]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: most}
spec: {policyName: most}`)
		for _, name := range []string{"deployment", "test"} {
			k, ok := w.objects.Kinds().ByShortName(name)
			if !ok {
				t.Fatalf("no kind %s", name)
			}
			scale := &autoscalingv1.Scale{APIVersion: "autoscaling/v1", Kind: "Scale", Name: "d", Namespace: "default", Spec: autoscalingv1.ScaleSpec{Replicas: 5}}
			stored, err := w.objects.Update(w.context(), objects.Target{Kind: k, Namespace: "default", Name: "d", Subresource: "scale"}, scale, false)
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			obj, err := stored.Decode()
			if err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(obj.(*autoscalingv1.Scale).Spec.Replicas); got != "2" {
				t.Errorf("%s: %s replicas", name, got)
			}
		}
	}
}
