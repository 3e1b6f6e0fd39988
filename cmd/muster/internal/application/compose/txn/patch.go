package txn

import (
	"encoding/json"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/sdk"
)

// RestartOp replaces a workload's pods. Finished work ignores kubectl's annotation, and runs again only with rerun.
func RestartOp(w sdk.Object, rerun bool) sdk.Operation {
	now := time.Now().UTC().Format(time.RFC3339Nano)
	annotations := fmt.Sprintf(`"kubectl.kubernetes.io/restartedAt":%q`, now)
	if rerun {
		annotations += fmt.Sprintf(`,%q:%q`, metakey.ComposeStartedAt, now)
	}
	patch := fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{%s}}}}}`, annotations)
	return PatchOp(w, patch)
}

// PatchOp has another field manager than `up`, which therefore keeps the change.
func PatchOp(o sdk.Object, patch []byte) sdk.Operation {
	manager := sdk.FieldManager(translate.Manager + "-restart")
	return sdk.MetadataOf(nil, sdk.TypeName(o)).PatchOp(o.GetNamespace(), o.GetName(), types.MergePatchType, patch, manager)
}

// JSON encodes a value whose type always has an encoding.
func JSON(value any) string {
	encoded, _ := json.Marshal(value)
	return string(encoded)
}

// MetadataPatch returns a merge patch for an object's labels or annotations. A nil value removes its key.
func MetadataPatch(field string, values map[string]any) []byte {
	return []byte(JSON(map[string]any{"metadata": map[string]any{field: values}}))
}
