package diagnosis

import (
	"encoding/json"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/process/instant"
)

// modified returns when an object last changed in a way that can affect its behaviour. A field manager has one time for all
// its fields, so the result is too late if one manager has written both a spec and, later, a mere note.
func modified(obj metav1.Object) time.Time {
	at := obj.GetCreationTimestamp().Time
	for _, m := range obj.GetManagedFields() {
		if m.Subresource == "" && m.Time != nil && m.Time.After(at) && configures(m, obj.GetGeneration()) {
			at = m.Time.Time
		}
	}
	return at
}

// configures reports whether a manager owns an object's content, or an annotation that Muster applies. In generation 1,
// the spec has never changed.
func configures(m metav1.ManagedFieldsEntry, generation int64) bool {
	var fields map[string]json.RawMessage
	if bounded.UnmarshalJSON(m.FieldsV1.GetRawBytes(), &fields) != nil {
		return true
	}
	metadata := fields["f:metadata"]
	delete(fields, "f:metadata")
	if len(fields) > 0 && generation != 1 {
		return true
	}
	var owned struct {
		Annotations map[string]struct{} `json:"f:annotations"`
	}
	_ = bounded.UnmarshalJSON(metadata, &owned) // A manager may own no metadata.
	for key := range owned.Annotations {
		domain, _, _ := strings.Cut(strings.TrimPrefix(key, "f:"), "/")
		if strings.HasSuffix(domain, "muster.io") || strings.HasSuffix(domain, "ingress.kubernetes.io") || key == "f:kubernetes.io/ingress.class" {
			return true
		}
	}
	return false
}

// redeployed returns the last change of a workload that has replaced all its pods. A note replaces no pod.
func redeployed(workload metav1.Object, oldestPod time.Time) time.Time {
	at := modified(workload)
	for _, m := range workload.GetManagedFields() {
		if m.Subresource == "scale" && m.Time != nil {
			at = instant.Latest(at, m.Time.Time)
		}
	}
	return earliest(at, oldestPod)
}
