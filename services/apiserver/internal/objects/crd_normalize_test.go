package objects_test

import (
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

// A Go program can send a schema as protobuf that differs from its JSON form.
func TestDefinitionsMeanWhatTheirJSONSays(t *testing.T) {
	s, _ := objectstest.New(t)
	const decks = `, decks: {type: array, default: [{a: b, c: d}], items: {type: object, additionalProperties: {type: string}}}`
	built := define(t, s, strings.ReplaceAll(ships, "MORE", decks)).(*apiextensionsv1.CustomResourceDefinition)
	root := built.Spec.Versions[0].Schema.OpenAPIV3Schema
	root.Example, root.Items = &apiextensionsv1.JSON{Raw: []byte("null")}, &apiextensionsv1.JSONSchemaPropsOrArray{}
	list := root.Properties["spec"].Properties["decks"]
	list.Items.Schema.AdditionalProperties.Allows = false
	list.Default.Raw = []byte(`[ {"c": "d", "a": "b"} ]`)

	stored, err := s.Update(admin, target(t, s, "crd", built.Name), built, false)
	if err != nil || stored.ResourceVersion() != built.ResourceVersion {
		t.Errorf("an equivalent schema changed the CRD: %v", err)
	}

	kinds, err := customresource.Kinds(built, nil) // stored without defaulting
	if err != nil {
		t.Fatal(err)
	}
	obj, err := read(t, kinds[0], `{metadata: {name: a}, spec: {name: a, decks: [{any: key}]}}`, codec.Strict)
	if err != nil {
		t.Fatal(err)
	}
	if errs := kinds[0].ValidateCreate(obj); len(errs) > 0 {
		t.Error(errs)
	}
}
