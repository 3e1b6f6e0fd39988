package dra_test

import (
	"strings"
	"testing"

	resourcev1 "k8s.io/api/resource/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

const (
	classes   = "deviceclasses.resource.k8s.io"
	claims    = "resourceclaims.resource.k8s.io"
	templates = "resourceclaimtemplates.resource.k8s.io"
	slices    = "resourceslices.resource.k8s.io"
	rules     = "devicetaintrules.resource.k8s.io"

	unsupported = ": Forbidden: not supported by this version of Muster"
)

func class(expression string) string {
	return `{spec: {selectors: [{cel: {expression: '` + expression + `'}}]}}`
}

func claim(devices string) string { return `{spec: {devices: {` + devices + `}}}` }

func request(fields string) string {
	return claim(`requests: [{name: a, exactly: {deviceClassName: gpu, ` + fields + `}}]`)
}

func slice(fields string) string {
	return `{spec: {driver: gpu.example.com, pool: {name: rack/1, resourceSliceCount: 1}, ` + fields + `}}`
}

func device(fields string) string {
	return slice(`nodeName: n1, devices: [{name: d, ` + fields + `}]`)
}

func policy(fields string) string {
	return device(`allowMultipleAllocations: true, capacity: {m: {value: 10, requestPolicy: {` + fields + `}}}`)
}

func samples(resource string, cases [][3]string) []kindtest.Sample {
	var out []kindtest.Sample
	for _, c := range cases {
		out = append(out, kindtest.Sample{Name: c[0], Resource: resource, Object: c[1], Want: c[2]})
	}
	return out
}

func TestNewClasses(t *testing.T) {
	const at = "spec.selectors[0].cel.expression"
	costly := "true"
	for _, v := range "abcdef" {
		costly = "[1,2,3,4,5,6,7,8,9,10].all(" + string(v) + ", " + costly + ")"
	}
	kindtest.CheckNew(t, samples(classes, [][3]string{
		{"valid", class(`device.allowMultipleAllocations && device.capacity["a.b"].m.isGreaterThan(quantity("1Gi"))`), ""},
		{"not a condition", class("1"), at + `: Invalid value: "1": must evaluate to bool or the unknown type, not int`},
		{"too long", class(strings.Repeat(" ", 10240) + "true"), at + ": Too long: may not be more than 10240 bytes"},
		{"too costly", class(costly), at + ": Forbidden: too complex, exceeds cost limit"},
		{"no expression", `{spec: {selectors: [{}]}}`, "spec.selectors[0].cel: Required value"},
		{"native resource", `{spec: {extendedResourceName: cpu}}`, `spec.extendedResourceName: Invalid value: "cpu": must be a valid extended resource name`},
		{"parameters", `{spec: {config: [{opaque: {driver: a, parameters: [1]}}, {opaque: {}}]}}`,
			`spec.config[0].opaque.parameters: Invalid value: "<value omitted>": must be a valid JSON object` + "\n" +
				"spec.config[1].opaque.driver: Required value\nspec.config[1].opaque.parameters: Required value"},
	}))
}

func TestNewClaims(t *testing.T) {
	const at = "spec.devices.requests[0]"
	const two = `requests: [{name: a, firstAvailable: [{name: b, deviceClassName: gpu, capacity: {requests: {m: 1}}}]}], `
	kindtest.CheckNew(t, samples(claims, [][3]string{
		{"valid", claim(two + `constraints: [{requests: [a, a/b], distinctAttribute: a.b/c}], config: [{requests: [a], opaque: {driver: a, parameters: {}}}]`), ""},
		{"no alternative", claim(`requests: [{name: a}]`), at + ": Required value: exactly one of `exactly` or `firstAvailable` is required"},
		{"duplicate", claim(`requests: [{name: a, exactly: {deviceClassName: gpu}}, {name: a, exactly: {deviceClassName: gpu}}]`), `spec.devices.requests[1]: Duplicate value: "a"`},
		{"count of all", request(`allocationMode: All, count: 2`), at + ".exactly.count: Invalid value: 2: must not be specified when allocationMode is 'All'"},
		{"toleration", request(`tolerations: [{operator: Exists, value: v}]`), at + ".exactly.tolerations[0].value: Invalid value: \"v\": must be empty for operator `Exists`"},
		{"selector", request(`selectors: [{}]`), at + ".exactly.selectors[0].cel: Required value"},
		{"derived attributes", request(`derivedAttributes: [{name: a.b/c, expression: "1"}]`), at + ".exactly.derivedAttributes" + unsupported},
		{"constraint", claim(two + `constraints: [{requests: [a/c], matchAttribute: c}]`),
			`spec.devices.constraints[0].requests[0]: Invalid value: "a/c": must be the name of a request in the claim or the name of a request and a subrequest separated by '/'` + "\n" +
				`spec.devices.constraints[0].matchAttribute: Invalid value: "c": a fully qualified name must be a domain and a name separated by a slash`},
	}))
	kindtest.CheckNew(t, samples(templates, [][3]string{
		{"valid", `{spec: {metadata: {labels: {a: b}}, spec: {devices: {requests: [{name: a, exactly: {deviceClassName: gpu}}]}}}}`, ""},
		{"name", `{spec: {metadata: {name: a}, spec: {devices: {requests: [{name: a, exactly: {}}]}}}}`,
			"spec.metadata: Forbidden: only labels and annotations can be set\nspec.spec.devices.requests[0].exactly.deviceClassName: Required value"},
	}))
}

func TestNewSlices(t *testing.T) {
	const at, in = "spec.devices[0]", "spec.devices[0].capacity[m].requestPolicy"
	const oneOf = "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required"
	kindtest.CheckNew(t, samples(slices, [][3]string{
		{"valid", device(`attributes: {a.b/v: {version: 1.2.3-rc.1}}, taints: [{key: k, effect: None}], consumesCounters: [{counterSet: s, counters: {c: {value: 1}}}],
			bindsToNode: true, bindingConditions: [Ready], bindingFailureConditions: [Failed]`), ""},
		{"per device", slice(`perDeviceNodeSelection: true, devices: [{name: d, nodeSelector: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [n1]}]}]}}]`), ""},
		{"no nodes", slice(``), "spec: Required value: " + oneOf},
		{"two ways", slice(`nodeName: n1, allNodes: true`), "spec: Invalid value: \"{`nodeName`, `allNodes`}\": " + oneOf + ", but multiple fields are set"},
		{"node of a device", device(`nodeName: n1`),
			at + ": Invalid value: null: `nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to true in the ResourceSlice spec"},
		{"too many with taints", slice(`nodeName: n1, devices: [` + strings.Repeat(`{taints: [{}]},`, 65) + `]`), "spec.devices: Too many: 65: must have at most 64 items"},
		{"no counters", slice(`nodeName: n1, sharedCounters: [{name: s}]`), "spec.sharedCounters[0].counters: Required value"},
		{"version", device(`attributes: {v: {version: v1.2.3}}`), at + `.attributes[v].version: Invalid value: "v1.2.3": must be a string compatible with semver.org spec 2.0.0`},
		{"two values", device(`attributes: {v: {int: 1, bool: true}}`), at + `.attributes[v]: Invalid value: {"int":1,"bool":true}: exactly one value must be specified`},
		{"list attribute", device(`attributes: {v: {ints: [1]}}`), at + ".attributes[v].ints" + unsupported},
		{"skipped operations", slice(`nodeName: n1, skipNodeOperations: ["*"]`), "spec.skipNodeOperations" + unsupported},
		{"overlap", device(`bindingConditions: [A], bindingFailureConditions: [A]`),
			at + `.bindingFailureConditions[0]: Invalid value: "A": bindingFailureConditions must not overlap with bindingConditions`},
		{"policy of an exclusive device", device(`capacity: {m: {value: 1, requestPolicy: {}}}`), in + ": Forbidden: allowMultipleAllocations must be true"},
		{"values", policy(`default: 3, validValues: [2, 1]`), in + `.validValues[1]: Invalid value: "1": values must be sorted in ascending order` + "\n" +
			in + `.validValues: Invalid value: "3": default value is not valid according to the requestPolicy`},
		{"fractional range", policy(`default: 1500m, validRange: {min: 500m, max: 2, step: 500m}`), ""},
		{"fractional default", policy(`default: 1500m, validRange: {min: 1, step: 1}`),
			in + `.validRange.step: Invalid value: "1500m": value is not a multiple of a given step (1) from (1)`},
		{"below the minimum", policy(`default: 1, validRange: {min: 2}`), in + `.validRange.default: Invalid value: "1": default is less than min: 2`},
		{"zero step", policy(`default: 1, validRange: {min: 1, step: 0}`), in + `.validRange.step: Invalid value: "0": must be greater than zero`},
		{"step that overflows to zero", policy(`default: 1, validRange: {min: 1, step: "18446744073709551616"}`),
			in + `.validRange.step: Invalid value: "18446744073709551616": must not be larger than 9223372036854775807`},
	}))
}

func TestImmutableFields(t *testing.T) {
	kindtest.CheckChanges(t, []kindtest.Change{
		{Name: "node", Resource: slices, Old: slice(`nodeName: n1`), New: slice(`nodeName: n2`), Want: `spec.nodeName: Invalid value: "n2": field is immutable`},
		{Name: "spec", Resource: claims, Old: request(``), New: claim(``), Want: `spec: Invalid value: {"devices":{"requests":null}}: field is immutable`},
		{Name: "defaults", Resource: claims, Old: request(``), New: request(`allocationMode: ExactCount, count: 1`)},
		{Name: "stored selector", Resource: classes, Old: class("1"), New: class("1")},
		{Name: "new selector", Resource: classes, Old: class("true"), New: `{spec: {selectors: [{}]}}`, Want: "spec.selectors[0].cel: Required value"},
	})
}

func TestClaimStatus(t *testing.T) {
	const (
		result    = `request: a, driver: x, pool: p, device: d`
		allocated = `allocation: {devices: {results: [{` + result + `}]}}`
		reserved  = `reservedFor: [{resource: pods, name: p, uid: u}]`
		reported  = `devices: [{driver: x, pool: p, device: d}]`
	)
	k := kindtest.Kind(t, claims)
	for _, c := range []struct{ name, metadata, old, status, want string }{
		{"allocate", "", "", allocated + ", " + reserved, ""},
		{"deallocate", "", allocated + ", " + reported, reported, ""},
		{"reserve without devices", "", "", reserved, "status.reservedFor: Forbidden: may not be specified when `allocated` is not set"},
		{"reserve while deleted", `deletionTimestamp: "2026-01-01T00:00:00Z"`, allocated, allocated + ", " + reserved,
			"status.reservedFor: Forbidden: new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set"},
		{"reallocate", "", allocated, `allocation: {}`, `status.allocation: Invalid value: {"devices":{}}: field is immutable`},
		{"report another device", "", "", reported, `status.devices[0]: Invalid value: "x/p/d": must be an allocated device in the claim`},
		{"share", "", "", `allocation: {devices: {results: [{` + result + `, shareID: x}]}}`,
			`status.allocation.devices.results[0].shareID: Invalid value: "x": error validating uid: invalid UUID length: 1`},
	} {
		t.Run(c.name, func(t *testing.T) {
			prefix := `{metadata: {` + c.metadata + `}, spec: {devices: {requests: [{name: a}]}}, status: {`
			obj, old := kindtest.Decode(t, k, prefix+c.status+`}}`), kindtest.Decode(t, k, prefix+c.old+`}}`)
			obj.SetFinalizers([]string{"example.com/ignored"})
			k.PrepareStatusUpdate(obj, old)
			kindtest.WantErrors(t, k.ValidateStatusUpdate(obj, old), kindtest.Lines(c.want)...)
			if len(obj.GetFinalizers()) > 0 {
				t.Error("the status update changed the finalizers")
			}
		})
	}
}

func TestNewEffectRestartsTaint(t *testing.T) {
	k := kindtest.Kind(t, rules)
	rule := func(effect string) string {
		return `{spec: {taint: {key: k, timeAdded: "2020-01-01T00:00:00Z", effect: ` + effect + `}}}`
	}
	old := kindtest.Prepare(k, kindtest.Decode(t, k, rule("None")))
	for effect, restarts := range map[string]bool{"None": false, "NoExecute": true} {
		obj := kindtest.PrepareChange(k, kindtest.Decode(t, k, rule(effect)), old).(*resourcev1.DeviceTaintRule)
		if (obj.Spec.Taint.TimeAdded.Year() != 2020) != restarts || (obj.Generation == 2) != restarts {
			t.Errorf("%s: added at %s, generation %d", effect, obj.Spec.Taint.TimeAdded, obj.Generation)
		}
	}
}

func TestColumns(t *testing.T) {
	kindtest.CheckShown(t, []kindtest.Shown{
		{Resource: claims, Object: `{}`, Want: "pending"},
		{Resource: claims, Object: `{metadata: {deletionTimestamp: "2026-01-01T00:00:00Z"}, status: {allocation: {}, reservedFor: [{}]}}`, Want: "deleted,allocated,reserved"},
		{Resource: slices, Object: slice(`nodeName: n1`), Want: "n1 | gpu.example.com | rack/1"},
		{Resource: rules, Object: `{spec: {taint: {key: k, value: v, effect: None, timeAdded: "2026-11-20T11:55:00Z"}}}`, Want: "k | v | None | 5m"},
	})
}

func TestSelectorsOfAClaimAreLimitedInTotal(t *testing.T) {
	selectors := func(n int) string {
		return request(`selectors: [` + strings.Repeat(`{cel: {expression: 'true`+strings.Repeat(" ", 8188)+`'}}, `, n) + `]`)
	}
	kindtest.CheckNew(t, samples(claims, [][3]string{
		{"at the limit", selectors(8), ""},
		{"above the limit", selectors(9), "spec.devices.requests: Forbidden: the CEL selectors have 73728 bytes in total, " +
			"and the limit is 65536: move shared selectors to the DeviceClass"},
	}))
}
