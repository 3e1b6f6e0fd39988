package settings

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

// Requests are the commands for a runner. A client changes them with a compare-and-swap, sets ID to NextID, and waits
// until the status' Finished has reached that ID.
type Requests struct {
	// ID numbers the requests. For each new ID, the runner polls, retries failed targets and prunes.
	ID        int64 `json:"id,omitempty"`
	Suspended bool  `json:"suspended,omitempty"`
	// Force is the ID of the last forced sync, which applies all targets again.
	Force int64 `json:"force,omitempty"`
	// Prune is the last confirmation.
	Prune Confirmation `json:"prune,omitzero"`
}

// Confirmation is a request of `muster git prune`. It expires when its ID is finished.
type Confirmation struct {
	ID int64 `json:"id"`
	// UIDs are the held objects to delete.
	UIDs []types.UID `json:"uids,omitempty"`
	// Keep are the held objects to keep, and no longer track.
	Keep []types.UID `json:"keep,omitempty"`
	// Forget has vanished targets to remove from the status. Their objects keep running.
	Forget []string `json:"forgetTargets,omitempty"`
}

// RequestsOf reads the requests.
func RequestsOf(configMap *corev1.ConfigMap) (Requests, error) {
	var r Requests
	if err := bounded.UnmarshalYAMLStrict([]byte(configMap.Data[RequestsKey]), &r); err != nil {
		return Requests{}, fmt.Errorf("read key %s of ConfigMap %s: %w", RequestsKey, configMap.Name, err)
	}
	return r, nil
}

// Encode returns the value of RequestsKey.
func (r Requests) Encode() string {
	raw, _ := yaml.Marshal(r) // These types can always be encoded.
	return string(raw)
}

// NextID returns the ID for a new request. The status can be ahead of the requests after a restore.
func (r Requests) NextID(status gitstatus.Status) int64 {
	return max(r.ID, status.Accepted, status.Finished, status.Forced) + 1
}
