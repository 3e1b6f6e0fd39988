package admission_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestRemovalsNameHostPaths(t *testing.T) {
	const spec = "volumes: [{name: v, hostPath: {path: /srv/db}}], containers: [{name: c, volumeMounts: [{name: v}]}]"
	v := stored(t, "Node\n{metadata: {name: cordoned}, spec: {unschedulable: true}}", "Node\n{metadata: {name: busy}}", "Node\n{metadata: {name: idle}}",
		"PersistentVolume\n{metadata: {name: pv}, spec: {hostPath: {path: /srv/db}}}",
		"PersistentVolumeClaim\n{metadata: {namespace: shop, name: data}, spec: {volumeName: pv}}",
		"Pod\n{metadata: {namespace: shop, name: claimant}, spec: {nodeName: cordoned, "+
			"volumes: [{name: v, persistentVolumeClaim: {claimName: data}}], containers: [{name: c, volumeMounts: [{name: v}]}]}}",
		"Pod\n{metadata: {namespace: shop, name: drained}, spec: {nodeName: cordoned, "+spec+"}}",
		"Pod\n{metadata: {namespace: shop, name: restarted}, spec: {nodeName: busy, "+spec+"}}")
	for key, warns := range map[state.Key]bool{
		{Resource: "nodes", Name: "busy"}:                        true,
		{Resource: "nodes", Name: "idle"}:                        false,
		{Resource: "pods", Namespace: "shop", Name: "claimant"}:  true,
		{Resource: "pods", Namespace: "shop", Name: "drained"}:   true,
		{Resource: "pods", Namespace: "shop", Name: "restarted"}: false,
	} {
		var warnings string
		kind, _ := kinds.ByStoreResource(key.Resource)
		r := &admission.Request{Operation: admission.Delete, Kind: kind, Namespace: key.Namespace, Name: key.Name, Old: v[key], View: v}
		r.Warn = func(text string) { warnings += text }
		if err := admission.GuardData(r, "kubectl"); err != nil || strings.Contains(warnings, "/srv/db") != warns {
			t.Errorf("%s: %q, %v", key.Name, warnings, err)
		}
	}
}
