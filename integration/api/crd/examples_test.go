package crd_test

import (
	"net/http"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// exchange is a request and what the answer begins with or contains.
type exchange struct {
	method, path, body string
	code               int
	want               string
}

// examples is a definition whose version v1, which is stored, has these properties, and v2 this schema.
func examples(first, second string) string {
	return `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: things.example.com}, spec: {
  group: example.com, scope: Cluster, names: {plural: things, kind: Thing}, versions: [
  {name: v1, served: true, storage: true, subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, properties: ` + first + `}}},
  {name: v2, served: true, storage: false, subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, ` + second + `}}}]}}`
}

const (
	thing  = "{apiVersion: example.com/v1, kind: Thing, metadata: {name: a}"
	thing2 = "{apiVersion: example.com/v2, kind: Thing, metadata: {name: a}"
)

// TestExamples has small cases in which an answer was once another one than Kubernetes'.
func TestExamples(t *testing.T) {
	for _, test := range []struct {
		name, definition string
		exchanges        []exchange
	}{
		{"a status does not answer for the spec", examples(`{spec: {type: string}, status: {type: integer}}`, `properties: {}`), []exchange{
			{"POST", "v1/things", thing + ", spec: x}", 201, ""},
			{"DEFINE", "", examples(`{spec: {type: integer}, status: {type: integer}}`, `properties: {}`), 200, ""},
			{"PUT", "v1/things/a/status", thing + ", status: 3}", 200, `"status":3`},
			{"PUT", "v1/things/a/status", thing + ", status: x}", 422, "must be of type integer"},
		}},
		{"a required status is not there yet", examples(`{spec: {type: object, x-kubernetes-preserve-unknown-fields: true}}`,
			`required: [status], properties: {status: {type: integer, default: 3}}`), []exchange{
			{"POST", "v2/things", thing2 + "}", 422, "status: Required value"},
		}},
		{"null is a status, too", examples(`{status: {type: object, nullable: true}}`, `properties: {}`), []exchange{
			{"POST", "v1/things", thing + ", status: null}", 201, `Z"}}`}, // after the metadata there is nothing
		}},
		{"metadata that cannot be read any more", examples(`{spec: {type: object, x-kubernetes-preserve-unknown-fields: true}}`, `properties: {}`), []exchange{
			{"POST", "v1/things", thing + ", spec: {apiVersion: v1, kind: A, metadata: {name: 1, labels: {a: b}}}}", 201, `"name":1`},
			{"DEFINE", "", examples(`{spec: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}}`, `properties: {}`), 200, ""},
			{"GET", "v1/things/a", "", 200, `"spec":{"apiVersion":"v1","kind":"A","metadata":{"labels":{"a":"b"}}}`},
		}},
		{"what only the version of the request knows", examples(`{spec: {type: string}}`, `required: [size], properties: {spec: {type: string}, size: {type: integer, maximum: 5}}`), []exchange{
			{"POST", "v2/things", thing2 + ", spec: x}", 422, "size: Required value"},
			{"POST", "v2/things", thing2 + ", spec: x, size: 6}", 422, "should be less than or equal to 5"},
			{"POST", "v2/things", thing2 + ", spec: x, size: 5}", 201, `"spec":"x"`},
		}},
		{"an embedded object is applied", examples(`{spec: {type: object, x-kubernetes-embedded-resource: true, properties: {data: {type: string}}}}`, `properties: {}`), []exchange{
			{"PATCH", "v1/things/a?fieldManager=m", thing + ", spec: {apiVersion: v1, kind: A, metadata: {name: b}, data: x}}", 201, `"f:kind":{}`},
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClient(t)
			for _, x := range append([]exchange{{"DEFINE", "", test.definition, 201, ""}}, test.exchanges...) {
				body, err := yaml.YAMLToJSON([]byte(x.body))
				if err != nil {
					t.Fatal(err)
				}
				method, path := x.method, "/apis/example.com/"+x.path
				if x.method == "DEFINE" {
					method, path = http.MethodPost, definitionsPath
					if x.code == http.StatusOK {
						method, path = http.MethodPatch, definitionsPath+"/things.example.com?fieldManager=m&force=true"
					}
				}
				if x.method == http.MethodPut { // An update names the version that it changes.
					body = withRevision(t, body, c.do(http.MethodGet, strings.TrimSuffix(path, "/status"), nil).body)
				}
				if got := c.do(method, path, body); got.code != x.code || !strings.Contains(string(got.body), x.want) {
					t.Fatalf("%s %s of %s: %d %s\nwant %d with %s", x.method, x.path, x.body, got.code, got.body, x.code, x.want)
				}
			}
		})
	}
}

func withRevision(t *testing.T, body, there []byte) []byte {
	t.Helper()
	var sent, stored content
	if yaml.Unmarshal(body, &sent) != nil || yaml.Unmarshal(there, &stored) != nil {
		t.Fatalf("no objects: %s, %s", body, there)
	}
	sent["metadata"].(content)["resourceVersion"] = stored["metadata"].(content)["resourceVersion"]
	return encode(sent)
}
