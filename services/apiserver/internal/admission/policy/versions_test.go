package policy_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

// A request is seen in the version that the rules mean: the client's, or the one of the first
// rule for another. It is converted to that only for a binding that means the request.
func TestVersions(t *testing.T) {
	const kind = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: tests.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Test, plural: tests}
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {url: "https://converter.example.com"}}}
  versions:
  - {name: v1, served: true, storage: true, schema: &s {openAPIV3Schema: {type: object}}}
  - {name: v2, served: true, storage: false, schema: *s}
  - {name: v3, served: true, storage: false, schema: *s}
  - {name: v4, served: true, storage: false, schema: *s}
`
	convert := func(*apiextensionsv1.CustomResourceDefinition) customresource.Convert {
		return func(_ context.Context, list *unstructured.UnstructuredList, to schema.GroupVersion) (*unstructured.UnstructuredList, error) {
			if to.Version == "v4" {
				return nil, errors.New("there is no way to v4")
			}
			list = list.DeepCopy()
			for i := range list.Items {
				list.Items[i].SetAPIVersion(to.String())
			}
			return list, nil
		}
	}
	const denied = `tests.example.com "t" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: `
	for _, test := range []struct{ name, versions, binding, want string }{
		{name: "the client's", versions: "v3 v1", want: denied + "example.com/v1"},
		{name: "the first rule's", versions: "v3 v2", want: denied + "example.com/v3"},
		{name: "not to be had", versions: "v4", want: denied + "failed to configure binding: failed to convert object version: there is no way to v4"},
		{name: "not wanted", versions: "v4", binding: ", matchResources: {objectSelector: {matchLabels: {a: b}}}"},
		{name: "of the binding", versions: "v3", binding: `, matchResources: {resourceRules: [{apiGroups: ["*"], apiVersions: [v4], operations: ["*"], resources: ["*"]}]}`, want: denied + "example.com/v3"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var rules []string
			for version := range strings.FieldsSeq(test.versions) {
				rules = append(rules, `{apiGroups: [example.com], apiVersions: [`+version+`], operations: [CREATE], resources: [tests]}`)
			}
			w := newWorldWith(t, convert, kind+`
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: p}
spec:
  matchConstraints: {resourceRules: [`+strings.Join(rules, ", ")+`]}
  validations: [{expression: "false", messageExpression: string(object.apiVersion)}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: b}
spec: {policyName: p, validationActions: [Deny]`+test.binding+`}`)
			got := ""
			if _, err := w.create(`{apiVersion: example.com/v1, kind: Test, metadata: {name: t}}`); err != nil {
				got = err.Error()
			}
			if got != test.want {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}
