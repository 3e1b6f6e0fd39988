package localvolume

import (
	"encoding/json"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/finding"
)

// The annotations that move a volume between nodes. Nodes are named by their hostname label, as in the
// volume's node affinity, which names the primary.
const (
	// AnnotationPlacement holds the Placement. Only the controller manager writes it.
	AnnotationPlacement = "muster.io/placement"
	// AnnotationMoveTo requests a move to a node, or to AnyNode. The controller removes it when the move ends.
	// Removing it earlier cancels the move.
	AnnotationMoveTo = "muster.io/move-to"
	// AnnotationPromote requests the promotion of the standby, and confirms that the primary's node is off.
	// Its value is the current epoch, so that a request cannot apply twice.
	AnnotationPromote = "muster.io/promote"
	// AnnotationDisarmed forbids automatic failover in the term that is its value. The primary writes it when
	// it cannot renew its lease, and may then run without one.
	AnnotationDisarmed = "muster.io/disarmed"
)

// AnyNode is the value of AnnotationMoveTo that lets the controller choose the node.
const AnyNode = "*"

// ConditionStandby is the PVC condition that describes the standby. It is true while the standby has a complete
// copy. Its lastProbeTime is the latest time at which the volume is known to have equalled that copy.
const ConditionStandby corev1.PersistentVolumeClaimConditionType = "muster.io/Standby"

// LeaseDuration is how long the pods of an armed volume keep their network after the primary asked for a lease.
const LeaseDuration = 15 * time.Second

// Placement records where a volume's copies are. A volume without the annotation has the zero value.
type Placement struct {
	// Epoch increases whenever the primary changes.
	Epoch int64 `json:"epoch,omitempty"`
	// Standby is the node that keeps the standby copy.
	Standby string `json:"standby,omitempty"`
	// Optional is true if no volume of the group has requested the standby. Such a standby has no reserved capacity,
	// gives way when its disk is needed, and is updated less often if updates are costly. It needs feature level 7.
	Optional bool `json:"optional,omitempty"`
	// Term increases whenever Armed, Standby or Epoch changes.
	Term int64 `json:"term,omitempty"`
	// Armed is true if the primary needs the standby's lease, which allows automatic failover.
	Armed bool `json:"armed,omitempty"`
	// Move is the move in progress.
	Move *Move `json:"move,omitempty"`
	// Former lists the nodes that still have to give up their data.
	Former []Former `json:"former,omitempty"`
	// Lost lists the former primaries that had lost the data when they were replaced. They may still read the
	// PersistentVolume, so that they can set the data aside if their disk returns.
	Lost []string `json:"lost,omitempty"`
	// Group is the same for all volumes of a group of several. It keeps the group together while it has no pod.
	Group string `json:"group,omitempty"`
	// Problem explains why the volume has no standby, or why the last request waits or has failed.
	Problem string `json:"problem,omitempty"`
	// Reason classifies Problem. Cause is set if Problem includes the full explanation of lost data or of a deleted PVC.
	Reason ProblemReason   `json:"reason,omitempty"`
	Cause  finding.Finding `json:"cause,omitzero"`
}

// Move is a transfer to another node that loses no write. The promotion of a volume whose data is lost stops the pods
// as a move to the standby does.
type Move struct {
	To string `json:"to"`
	// Stopping is set once the target has a first copy. No pod may then start with the volume.
	Stopping bool `json:"stopping,omitempty"`
}

// Former is a node that was the volume's primary or had a copy.
type Former struct {
	Node string `json:"node"`
	// Diverged is true if the node may have writes that the new primary lacks. It keeps them aside.
	Diverged bool `json:"diverged,omitempty"`
}

// PlacementOf returns a volume's placement. The API server rejects an annotation that cannot be decoded.
func PlacementOf(pv *corev1.PersistentVolume) (p Placement) {
	decode(pv, AnnotationPlacement, &p)
	return p
}

// SetPlacement records a volume's placement.
func SetPlacement(pv *corev1.PersistentVolume, p Placement) { encode(pv, AnnotationPlacement, p) }

func decode(pv *corev1.PersistentVolume, annotation string, into any) bool {
	text := pv.Annotations[annotation]
	return text != "" && bounded.UnmarshalJSON([]byte(text), into) == nil
}

func encode(pv *corev1.PersistentVolume, annotation string, value any) {
	text, err := json.Marshal(value)
	if err != nil {
		panic("localvolume: an annotation cannot be encoded: " + err.Error())
	}
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, annotation, string(text))
}
