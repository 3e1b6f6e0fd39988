package admission_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestDeletionMentionsTheTrash(t *testing.T) {
	const volume = `PersistentVolume
metadata: {name: pv, annotations: {muster.io/path: /volumes/pv}}
spec:
  persistentVolumeReclaimPolicy: Delete
  csi: {driver: local.muster.io, volumeHandle: pv}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [one]}]}]}}`
	key := state.Key{Resource: "persistentvolumeclaims", Namespace: "shop", Name: "data"}
	kind, _ := kinds.ByStoreResource(key.Resource)
	v := stored(t, volume, "PersistentVolumeClaim\n{metadata: {namespace: shop, name: data}, spec: {volumeName: pv}}")
	var warnings string
	r := &admission.Request{Operation: admission.Delete, Kind: kind, Namespace: key.Namespace, Name: key.Name, Old: v[key], View: v}
	r.Warn = func(text string) { warnings += text }
	if err := admission.GuardData(r, "kubectl"); err != nil || !strings.Contains(warnings, "muster restore pvc/data -n shop") {
		t.Errorf("warnings %q: %v", warnings, err)
	}
}
