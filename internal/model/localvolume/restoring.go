package localvolume

import (
	"encoding/json"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// The annotations of an in-place restore.
const (
	// AnnotationHeld on a PersistentVolume has the ID of the restore that keeps pods off the volume.
	AnnotationHeld = "muster.io/held-for-restore"
	// AnnotationMoment on a PersistentVolume names the moment to which the volume's replaced data belongs.
	AnnotationMoment = "muster.io/moment"
	// AnnotationRestoring on a PVC holds its Restoring. It only informs, because the namespace's users can change it.
	AnnotationRestoring = "muster.io/restoring"
)

// Restoring is the state of an unfinished or failed in-place restore.
type Restoring struct {
	// ID is the same for all PVCs of the restore.
	ID string `json:"id"`
	// Since is when the restore began.
	Since time.Time `json:"since"`
	// Waiting and Failure are sentences. At most one is set.
	Waiting string `json:"waiting,omitempty"`
	Failure string `json:"failure,omitempty"`
}

// RestoringOf returns the state of the restore of a PVC, or false.
func RestoringOf(claim *corev1.PersistentVolumeClaim) (r Restoring, ok bool) {
	text := claim.Annotations[AnnotationRestoring]
	ok = text != "" && bounded.UnmarshalJSON([]byte(text), &r) == nil
	return r, ok
}

// SetRestoring records the state of the restore of a PVC.
func SetRestoring(claim *corev1.PersistentVolumeClaim, r Restoring) {
	text, _ := json.Marshal(r) // These types always encode.
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, AnnotationRestoring, string(text))
}

// MomentOf returns the moment whose data a volume has, or nil.
func MomentOf(pv *corev1.PersistentVolume) *trashv1.Moment {
	m := &trashv1.Moment{}
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(pv.Annotations[AnnotationMoment]), m) != nil {
		return nil
	}
	return m
}

// SetMoment records the moment whose data a volume has.
func SetMoment(pv *corev1.PersistentVolume, m *trashv1.Moment) {
	text, _ := protojson.Marshal(m) // Its strings are valid UTF-8.
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, AnnotationMoment, string(text))
}
