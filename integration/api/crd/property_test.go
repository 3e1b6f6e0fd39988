package crd_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"pgregory.net/rapid"
	kjson "sigs.k8s.io/json"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func pathOf(version string) string { return "/apis/example.com/" + version + "/things" }

// define has the server take a definition, without defaults and rules if it must, and returns the
// references for its versions.
func (c *client) define(t *rapid.T, def *apiextensionsv1.CustomResourceDefinition) map[string]*reference {
	for try := 0; ; try++ {
		got := c.do(http.MethodPost, definitionsPath, encode(def))
		if got.code == http.StatusConflict {
			var old apiextensionsv1.CustomResourceDefinition
			if err := json.Unmarshal(c.do(http.MethodGet, definitionsPath+"/"+def.Name, nil).body, &old); err != nil {
				t.Fatal(err)
			}
			def.ResourceVersion = old.ResourceVersion
			got = c.do(http.MethodPut, definitionsPath+"/"+def.Name, encode(def))
			def.ResourceVersion = ""
		}
		switch {
		case got.code < 300:
			out := map[string]*reference{}
			for _, v := range def.Spec.Versions {
				var err error
				if out[v.Name], err = newReference(def, v.Name); err != nil {
					t.Fatalf("the reference refuses a schema: %v\n%s", err, encode(v.Schema))
				}
			}
			return out
		case got.code != http.StatusUnprocessableEntity:
			t.Fatalf("definition: %s\n%s", got.body, encode(def))
		case try == 2:
			t.Skipf("no definition: %s", got.body)
		}
		for _, v := range def.Spec.Versions {
			plain(v.Schema.OpenAPIV3Schema, try == 1)
		}
	}
}

// same compares an object of the server with the reference's, but for the metadata that every
// object has.
func same(t *rapid.T, got, want content) bool {
	one, _, _ := unstructured.NestedInt64(got, "metadata", "generation")
	two, _, _ := unstructured.NestedInt64(want, "metadata", "generation")
	return one == two && reflect.DeepEqual(withoutMetadata(got), withoutMetadata(want))
}

func parse(t *rapid.T, data []byte) content {
	out := content{}
	if err := kjson.UnmarshalCaseSensitivePreserveInts(data, &out); err != nil {
		t.Fatalf("%v: %s", err, data)
	}
	return out
}

// causes are the reasons of a refusal, in order.
func causes(status metav1.Status) []string {
	var out []string
	if status.Details != nil {
		for _, c := range status.Details.Causes {
			out = append(out, fmt.Sprintf("%s %s: %s", c.Field, c.Type, c.Message))
		}
	}
	slices.Sort(out)
	return out
}

// trial is one object of a definition, at the server and in the references.
type trial struct {
	*rapid.T
	*client
	by     map[string]*reference // by version
	stored []byte                // nil before there is an object
	as     string                // the version that is stored from now on
	differ bool                  // the schemas of the versions
}

// read returns the stored object in a version. Defaults of that are shown also where the object is
// stored as another one, which Kubernetes leaves out.
func (r *trial) read(version string) content {
	in := strings.TrimPrefix(parse(r.T, r.stored)["apiVersion"].(string), "example.com/")
	obj, err := r.by[in].read(r.stored)
	if err != nil {
		r.Fatal(err)
	}
	if in != version {
		r.convert(obj, version)
	}
	return parse(r.T, encode(obj)) // A default of 2.0 is read as 2.
}

// convert makes an object one of another version. Where that cannot be, there is nothing to compare.
func (r *trial) convert(obj content, to string) {
	if err := r.by[to].take(obj); err != nil {
		r.Skip(err)
	}
}

// keep stores an object that was written in a version.
func (r *trial) keep(version string, stored []byte) {
	r.stored = stored
	if version != r.as {
		obj := parse(r.T, stored)
		r.convert(obj, r.as)
		r.stored = encode(obj)
	}
}

// idle tells whether an update in a version that has to be converted changes nothing of what is seen
// in that. Muster stores nothing then; Kubernetes stores the defaults of that version.
func (r *trial) idle(version string, before content, after []byte) bool {
	return before != nil && r.differ && version != r.as && parse(r.T, r.stored)["apiVersion"] == "example.com/"+r.as &&
		same(r.T, parse(r.T, after), before)
}

// count takes over the generation of an answer. Where an object has to be converted, Muster counts
// changes of what is stored, and Kubernetes those of what the version of the request shows of it.
func (r *trial) count(before, answer content) {
	old, _, _ := unstructured.NestedInt64(before, "metadata", "generation")
	now, _, _ := unstructured.NestedInt64(answer, "metadata", "generation")
	if now != old && now != old+1 {
		r.Fatalf("generation %d became %d", old, now)
	}
	obj := parse(r.T, r.stored)
	setGeneration(obj, now)
	r.stored = encode(obj)
}

// write sends a body, and compares the answer with the reference's.
func (r *trial) write(how, version string, body []byte) {
	by := r.by[version]
	strictly := rapid.Bool().Draw(r.T, "strict")
	path, method, query := pathOf(version), http.MethodPost, "?fieldValidation=Ignore"
	if strictly {
		query = "?fieldValidation=Strict"
	}
	if how != "create" {
		path, method = path+"/a", http.MethodPut
	}
	if how == "status" {
		path += "/status"
	}
	got := r.do(method, path+query, body)
	r.Logf("%s %s: %d", how, body, got.code)
	fail := func(format string, args ...any) {
		r.Helper()
		r.Fatalf("%s of %s\nby %s\nafter %s\ngot %d %s\n%s", how, body, encode(by.schema.ToKubeOpenAPI()), r.stored, got.code, got.body, fmt.Sprintf(format, args...))
	}
	var status metav1.Status
	if got.code >= 300 {
		_ = json.Unmarshal(got.body, &status)
	}
	obj, strict, err := by.decode(body)
	if err != nil {
		if got.code != http.StatusBadRequest {
			fail("want bad request: %v", err)
		}
		return
	}
	if strictly && len(strict) > 0 {
		if want := "strict decoding error: " + strings.Join(strict, ", "); got.code != http.StatusBadRequest || !sameWords(status.Message, want) {
			fail("want %s", want)
		}
		return
	}
	var stored []byte
	var before content
	var errs field.ErrorList
	if how == "create" {
		stored, errs = by.create(obj)
	} else {
		before = r.read(version)
		change := by.update
		if how == "status" {
			change = by.updateStatus
		}
		stored, errs = change(obj, r.read(version))
	}
	if len(errs) > 0 {
		if want := causes(by.refusal(obj, errs).Status()); got.code != http.StatusUnprocessableEntity || !slices.Equal(causes(status), want) {
			fail("want %s", strings.Join(want, "\n"))
		}
		return
	}
	if got.code >= 300 {
		fail("want success")
	}
	converted := before != nil && r.differ && (version != r.as || parse(r.T, r.stored)["apiVersion"] != "example.com/"+r.as)
	if !r.idle(version, before, stored) {
		r.keep(version, stored)
	}
	if converted {
		r.count(before, parse(r.T, got.body))
	}
	if how == "create" { // Muster stores the default of a status with the object, Kubernetes adds it to what it reads.
		r.stored = encode(r.read(r.as))
	}
	if want := r.read(version); !same(r.T, parse(r.T, got.body), want) {
		fail("want %s", encode(want))
	}
}

// sameWords compares messages that list fields in any order.
func sameWords(a, b string) bool {
	sorted := func(text string) []string {
		_, list, _ := strings.Cut(text, "strict decoding error: ")
		out := strings.Split(list, ", ")
		slices.Sort(out)
		return out
	}
	return slices.Equal(sorted(a), sorted(b))
}

// schema draws the schema of a version: another one, or the same but for one field.
func (r *trial) schema(before *props) *props {
	if before == nil || rapid.Bool().Draw(r.T, "another") {
		return (shapes{r.T}).root()
	}
	out := before.DeepCopy()
	if rapid.Bool().Draw(r.T, "changed") {
		out.Properties[pick(r.T, "spec", "status", "a", "b")] = (shapes{r.T}).any(2, true)
	}
	return out
}

// TestObjectsObeyTheirSchema has random objects of random schemas made and changed in two versions,
// also after the schemas have become others. These are the same each time; to search for more:
// MUSTER_TEST_SEED=random go test -run Obey ./integration/api/crd -rapid.checks=1000
func TestObjectsObeyTheirSchema(t *testing.T) {
	c := newClient(t)
	randtest.Check(t, func(t *rapid.T) {
		defer c.do(http.MethodDelete, pathOf("v1")+"/a", nil)
		r := &trial{T: t, client: c}
		var schema *props
		for range rapid.IntRange(1, 3).Draw(t, "schemas") {
			schema = r.schema(schema)
			def := definition(schema)
			if rapid.Bool().Draw(t, "with status") {
				def.Spec.Versions[0].Subresources = &apiextensionsv1.CustomResourceSubresources{Status: &apiextensionsv1.CustomResourceSubresourceStatus{}}
			}
			second := def.Spec.Versions[0].DeepCopy()
			second.Name, second.Storage, second.Schema.OpenAPIV3Schema = "v2", false, r.schema(schema)
			def.Spec.Versions = append(def.Spec.Versions, *second)
			r.as = pick(t, "v1", "v2")
			store(r.as)(def)
			r.by = c.define(t, def)
			r.differ = !bytes.Equal(encode(def.Spec.Versions[0].Schema), encode(def.Spec.Versions[1].Schema))
			t.Logf("stored as %s, defined as %s", r.as, encode(def.Spec.Versions))
			r.change(def)
		}
	})
}

// change reads the object in both versions, and then writes it a few times.
func (r *trial) change(def *apiextensionsv1.CustomResourceDefinition) {
	if r.stored != nil {
		for version := range r.by {
			got := parse(r.T, r.do(http.MethodGet, pathOf(version)+"/a", nil).body)
			if want := r.read(version); !same(r.T, got, want) {
				r.Fatalf("read %s\nby %s\nof %s\nwant %s", encode(got), encode(r.by[version].schema.ToKubeOpenAPI()), r.stored, encode(want))
			}
		}
	}
	for range rapid.IntRange(1, 4).Draw(r.T, "writes") {
		version := pick(r.T, def.Spec.Versions...)
		body, ok := (values{r.T, pick(r.T, 0, 5, 20)}).of(version.Schema.OpenAPIV3Schema).(content)
		if !ok {
			continue
		}
		how, meta := "create", content{"name": "a"}
		if r.stored != nil {
			how = "update"
			if version.Subresources != nil && rapid.Bool().Draw(r.T, "status") {
				how = "status"
			}
			there := parse(r.T, r.do(http.MethodGet, pathOf(version.Name)+"/a", nil).body)
			meta["resourceVersion"], _, _ = unstructured.NestedString(there, "metadata", "resourceVersion")
		}
		body["apiVersion"], body["kind"], body["metadata"] = "example.com/"+version.Name, "Thing", meta
		r.write(how, version.Name, encode(body))
	}
}
