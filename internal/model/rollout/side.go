package rollout

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
)

const (
	// SideLabel is "new" or "stable", on an EndpointSlice whose pods take part in a rollout that has Traffic.
	SideLabel = "muster.io/rollout-side"
	// TrafficAnnotation accompanies SideLabel with the rest of the SliceSide. It means nothing without the label.
	TrafficAnnotation = "muster.io/rollout-traffic"

	newSide    = "new"
	stableSide = "stable"
	// maxTrafficBytes limits what a proxy parses and keeps for an EndpointSlice, which any tenant can write.
	maxTrafficBytes = 16 << 10
)

// SliceSide is the role of a group of pods in a rollout. The zero value means that there is no rollout.
type SliceSide struct {
	// Revision is the name of the new ReplicaSet, on both sides.
	Revision string `json:"revision"`
	New      bool   `json:"-"`
	Traffic
}

// Share returns the side's share of the traffic, in percent.
func (s SliceSide) Share() int {
	weight := min(max(s.Weight, 0), 100)
	if s.New {
		return weight
	}
	return 100 - weight
}

// SideOf returns the side of an EndpointSlice, or the zero value if it has none or an unreadable one.
func SideOf(slice metav1.Object) SliceSide {
	label := slice.GetLabels()[SideLabel]
	if label != newSide && label != stableSide {
		return SliceSide{}
	}
	text := slice.GetAnnotations()[TrafficAnnotation]
	if len(text) > maxTrafficBytes {
		return SliceSide{}
	}
	side := SliceSide{New: label == newSide}
	if err := bounded.UnmarshalJSON([]byte(text), &side); err != nil || side.Revision == "" {
		return SliceSide{}
	}
	return side
}

// Mark records the side in the metadata of an EndpointSlice. The zero value removes the record.
func (s SliceSide) Mark(slice *metav1.ObjectMeta) {
	if s.Revision == "" {
		delete(slice.Labels, SideLabel)
		delete(slice.Annotations, TrafficAnnotation)
		return
	}
	label := stableSide
	if s.New {
		label = newSide
	}
	text, _ := json.Marshal(s) // It has no type that can fail.
	metav1.SetMetaDataLabel(slice, SideLabel, label)
	metav1.SetMetaDataAnnotation(slice, TrafficAnnotation, string(text))
}
