//go:build e2e

package cluster_test

import (
	"strings"
	"testing"
)

// TestCustomResources has the objects of a defined kind end with what owns them, and with their
// definition.
func TestCustomResources(t *testing.T) {
	t.Parallel()
	if _, err := apply(t, `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: ships.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: ships, kind: Ship}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
`); err != nil {
		t.Fatal(err)
	}
	if _, err := apply(t, `
{apiVersion: example.com/v1, kind: Ship, metadata: {name: first}, spec: {masts: 3}}
`); err != nil {
		t.Fatal(err)
	}
	owner := kubectl(t, "get", "ship", "first", "-o", "jsonpath={.metadata.uid}")
	if _, err := apply(t, strings.ReplaceAll(`
apiVersion: v1
kind: ConfigMap
metadata: {name: cargo, ownerReferences: [{apiVersion: example.com/v1, kind: Ship, name: first, uid: OWNER}]}
---
{apiVersion: example.com/v1, kind: Ship, metadata: {name: second, finalizers: [example.com/harbour]}}
`, "OWNER", owner)); err != nil {
		t.Fatal(err)
	}
	kubectl(t, "delete", "ship", "first")
	kubectl(t, "wait", "--for=delete", "configmap/cargo")
	kubectl(t, "delete", "crd", "ships.example.com", "--wait=false")
	if out := kubectl(t, "get", "ships", "-o", "name"); !strings.Contains(out, "second") {
		t.Errorf("an object with a finalizer is gone: %q", out)
	}
	kubectl(t, "patch", "ship", "second", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
	kubectl(t, "wait", "--for=delete", "crd/ships.example.com")
}
