package policy_test

import (
	"encoding/json"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestMutating(t *testing.T) {
	const never = "  reinvocationPolicy: Never\n"
	for _, test := range []struct{ name, before, spec, binding, data, want string }{
		{
			name: "applied", data: `{a: "1"}`, want: `{"a":"1","b":"c in default"}`,
			spec: never + `  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'b': object.metadata.name + ' in ' + namespaceObject.metadata.name}}"}}]`,
		},
		{
			name: "patched", data: `{a: "1"}`, want: `{"a":"1","x":"2"}`,
			spec: never + `  mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'test', path: '/data/a', value: '1'}, JSONPatch{op: 'add', path: '/data/' + jsonpatch.escapeKey('x'), value: string(variables.two)}]"}}]
  variables: [{name: two, expression: "1 + 1"}]`,
		},
		{
			name: "patched with objects", data: `{a: "1"}`, want: `{"a":"1","owner":"d"}`,
			spec: never + `  mutations:
  - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/metadata/ownerReferences', value: [Object.metadata.ownerReferences{apiVersion: 'v1', kind: 'ConfigMap', name: 'd', uid: 'x'}]}]"}}
  - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/data/owner', value: object.metadata.ownerReferences[0].name}]"}}`,
		},
		{
			name: "one after the other", data: `{}`, want: `{"b":"1","c":"2"}`,
			spec: never + `  mutations:
  - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'b': '1'}}"}}
  - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'c': string(size(object.data) + 1)}}"}}`,
		},
		{
			name: "once", data: `{num: "1"}`, want: `{"num":"11"}`,
			spec: never + `  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'num': object.data.num + '1'}}"}}]`,
		},
		{
			name: "again if needed", data: `{num: "1"}`, want: `{"num":"111"}`,
			spec: `  reinvocationPolicy: IfNeeded
  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'num': object.data.num + '1'}}"}}]`,
		},
		{
			name: "a condition", data: `{a: "1"}`, want: `{"a":"1"}`,
			spec: never + `  matchConditions: [{name: no, expression: "has(object.data.b)"}]
  mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'remove', path: '/data/a'}]"}}]`,
		},
		{
			name: "parameters", before: settings, data: `{}`, want: `{"most":"2"}`, binding: "paramRef: {name: settings, parameterNotFoundAction: Deny}",
			spec: never + `  paramKind: {apiVersion: v1, kind: ConfigMap}
  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'most': params.data.most}}"}}]`,
		},
		{
			name: "a mistake", data: `{a: "1"}`, want: `policy 'p' with binding 'b' denied request: expression 'Object{data: {'b': object.data.c}}' resulted in error: no such key: c`,
			spec: never + `  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'b': object.data.c}}"}}]`,
		},
		{
			name: "a mistake that is ignored", data: `{}`, want: `{"d":"1"}`,
			spec: never + `  failurePolicy: Ignore
  mutations:
  - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'b': object.data.c}}"}}
  - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'d': '1'}}"}}`,
		},
		{
			name: "an ignored test without a value", data: `{a: "1"}`, want: `{"a":"1"}`,
			spec: never + `  failurePolicy: Ignore
  mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'test', path: ''}]"}}]`,
		},
		{
			name: "an unknown field", data: `{}`, want: `policy 'p' with binding 'b' denied request: error applying patch: failed to convert patch object to typed object: .spec: field not declared in schema`,
			spec: never + `  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{spec: Object.spec{a: 1}}"}}]`,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t, test.before+policies("Mutating", test.spec, test.binding))
			got := ""
			obj, err := w.create(`{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, data: ` + test.data + `}`)
			if err != nil {
				got = err.Error()
			} else if text, err := json.Marshal(obj.(*corev1.ConfigMap).Data); err == nil {
				got = string(text)
			}
			if got != test.want {
				t.Errorf("got\n%s\nwant\n%s", got, test.want)
			}
		})
	}
}
