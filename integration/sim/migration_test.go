package sim_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagemigrationv1 "k8s.io/api/storagemigration/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

// ships are stored as v1, and can be read as v2.
func ships() *apiextensionsv1.CustomResourceDefinition {
	version := func(name string) apiextensionsv1.CustomResourceDefinitionVersion {
		return apiextensionsv1.CustomResourceDefinitionVersion{Name: name, Served: true, Storage: name == "v1",
			Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object"}}}
	}
	return &apiextensionsv1.CustomResourceDefinition{Name: "ships.example.com", Spec: apiextensionsv1.CustomResourceDefinitionSpec{
		Group: "example.com", Scope: apiextensionsv1.NamespaceScoped, Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "ships", Kind: "Ship"},
		Versions: []apiextensionsv1.CustomResourceDefinitionVersion{version("v1"), version("v2")},
	}}
}

// migrated has a migration become what conditions says: "Running=False Succeeded=True".
func migrated(c *sim.Cluster, within time.Duration, name, group, resource, conditions string) {
	sim.Create(c, &storagemigrationv1.StorageVersionMigration{Name: name,
		Spec: storagemigrationv1.StorageVersionMigrationSpec{Resource: metav1.GroupResource{Group: group, Resource: resource}}})
	c.Eventually(within, func(ctx context.Context) error {
		m, err := sdk.Get[*storagemigrationv1.StorageVersionMigration](ctx, c.Client, "", name)
		if err != nil {
			return err
		}
		var got []string
		for _, c := range m.Status.Conditions {
			got = append(got, fmt.Sprintf("%s=%s", c.Type, c.Status))
		}
		if strings.Join(got, " ") != conditions {
			return fmt.Errorf("migration %s: %v, want %s", name, m.Status.Conditions, conditions)
		}
		return nil
	})
}

const succeeded = "Running=False Succeeded=True"

// A version can be removed once its objects are stored in the next one.
func TestStorageVersionMigration(t *testing.T) {
	simulate(t, 1, 0, func(t *testing.T, c *sim.Cluster) {
		sim.Create(c, ships())
		typ := sdk.CustomType(schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Ship"})
		must(c.Client.Transact(t.Context(), sdk.ApplyTypeOp(typ, "test", []byte(`{"apiVersion":"example.com/v1","kind":"Ship","metadata":{"name":"a","namespace":"default"}}`))))
		revision := func() string {
			return must(sdk.MetadataOf(c.Client, typ).Get(t.Context(), "default", "a")).ResourceVersion
		}
		definition := func() *apiextensionsv1.CustomResourceDefinition {
			return must(sdk.Get[*apiextensionsv1.CustomResourceDefinition](t.Context(), c.Client, "", "ships.example.com"))
		}
		def := definition()
		def.Spec.Versions[0].Storage, def.Spec.Versions[1].Storage = false, true
		must(sdk.Update(t.Context(), c.Client, def))
		if got := fmt.Sprint(definition().Status.StoredVersions); got != "[v1 v2]" {
			t.Fatalf("objects are stored as %s", got)
		}
		before := revision()
		migrated(c, 10*time.Second, "first", "example.com", "ships", succeeded)
		after := revision()
		if after == before {
			t.Error("the object was not stored again")
		}
		if got := fmt.Sprint(definition().Status.StoredVersions); got != "[v2]" {
			t.Errorf("after the migration objects are stored as %s", got)
		}
		migrated(c, 10*time.Second, "second", "example.com", "ships", succeeded)
		if revision() != after {
			t.Error("an object in the right version was stored again")
		}
		def = definition()
		def.Spec.Versions = def.Spec.Versions[1:]
		must(sdk.Update(t.Context(), c.Client, def))
	})
}

// Built-in kinds are stored in one version. A resource that is not served may come yet.
func TestMigrationsOfOtherResources(t *testing.T) {
	simulate(t, 1, 0, func(t *testing.T, c *sim.Cluster) {
		secret := func() *corev1.Secret { return must(sdk.Get[*corev1.Secret](t.Context(), c.Client, "default", "a")) }
		sim.Create(c, &corev1.Secret{Namespace: "default", Name: "a"})
		before := secret().ResourceVersion
		migrated(c, 10*time.Second, "built-in", "", "secrets", succeeded)
		if got := secret().ResourceVersion; got != before {
			t.Errorf("a secret was changed from version %s to %s", before, got)
		}
		start := time.Now()
		migrated(c, 2*time.Minute, "none", "example.com", "planes", "Failed=True")
		if took := time.Since(start); took < 59*time.Second { // the time of creation has no fractions
			t.Errorf("a resource that may come yet was given up after %s", took)
		}
	})
}
