package catalog_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

// crdWith returns a CRD with a schema for the spec, and printer columns.
func crdWith(spec, columns string) string {
	return fmt.Sprintf(`{metadata: {name: things.example.com}, spec: {group: example.com, scope: Cluster, names: {plural: things, kind: Thing},
		versions: [{name: v1, served: true, storage: true, additionalPrinterColumns: [%s],
		schema: {openAPIV3Schema: {type: object, properties: {spec: %s}}}}]}}`, columns, spec)
}

func TestLimitsOnTextInObjects(t *testing.T) {
	const (
		crds   = "customresourcedefinitions.apiextensions.k8s.io"
		column = `{name: a, type: string, jsonPath: .spec},`
	)
	large := strings.Repeat("a{1000}", 300)
	selector := `{matchExpressions: [` + strings.Repeat(`{key: a, operator: Exists},`, 501) + `]}`
	for name, c := range map[string]struct {
		resource, object, says string
		staysValid             bool // if it is already stored
	}{
		"budget": {"poddisruptionbudgets.policy", `{metadata: {name: a}, spec: {selector: ` + selector + `}}`, "500 requirements", true},
		"policy": {"networkpolicies.networking.k8s.io", `{metadata: {name: a}, spec: {egress: [{to: [{podSelector: ` + selector + `}]}]}}`, "500 requirements", true},
		"spread": {"pods", `{metadata: {name: a}, spec: {containers: [{name: c, image: i}], topologySpreadConstraints: [
			{maxSkew: 1, topologyKey: a, whenUnsatisfiable: DoNotSchedule, labelSelector: ` + selector + `}]}}`, "500 requirements", true},
		"columns":     {crds, crdWith(`{type: string}`, strings.Repeat(column, 101)), "at most 100", true},
		"column path": {crds, crdWith(`{type: string}`, `{name: a, type: string, jsonPath: ..a..b}`), "1 recursive descent", true},
		"pattern":     {crds, crdWith(`{type: string, pattern: "`+large+`"}`, ""), "500000 instructions", true},
		"rule": {crds, crdWith(`{type: string, maxLength: 1, x-kubernetes-validations: [{rule: "self.matches('`+large+`')"}]}`, ""),
			"20000 instructions", true},
		"device selector": {"deviceclasses.resource.k8s.io", `{metadata: {name: a}, spec: {selectors: [{cel: {expression: "'a'.matches('` + large + `')"}}]}}`,
			"20000 instructions", false},
		"page size": {"pods", `{metadata: {name: a}, spec: {containers: [{name: c, image: i,
			resources: {limits: {memory: 1Mi, hugepages-1e-999999999: "1"}}}]}}`, "between -999 and 999", false},
		"variables": {"validatingadmissionpolicies.admissionregistration.k8s.io",
			`{metadata: {name: a}, spec: {variables: [` + strings.Repeat(`{name: a, expression: "1"},`, 1001) + `]}}`, "at most 1000", false},
		"volume affinity": {"persistentvolumes", `{metadata: {name: a}, spec: {nodeAffinity: {required: {nodeSelectorTerms: [` + selector + `]}}}}`,
			"at most 256", false},
	} {
		k := kindtest.Kind(t, c.resource)
		stored := kindtest.Prepare(k, kindtest.Decode(t, k, c.object))
		if got := fmt.Sprint(kindtest.ValidateNew(k, stored).ToAggregate()); !strings.Contains(got, c.says) {
			t.Errorf("%s: got %.300s, want %q", name, got, c.says)
		}
		if !c.staysValid {
			continue
		}
		stored.SetResourceVersion("1")
		changed := kindtest.Prepare(k, kindtest.Decode(t, k, c.object))
		changed.SetResourceVersion("1")
		changed.SetLabels(map[string]string{"a": "b"})
		if errs := k.ValidateUpdate(changed, stored); len(errs) > 0 {
			t.Errorf("%s: the stored object cannot be changed: %.300v", name, errs.ToAggregate())
		}
	}
}
