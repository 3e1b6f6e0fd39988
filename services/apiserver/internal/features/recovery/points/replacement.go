package points

import (
	"encoding/json"
	"time"

	"k8s.io/apimachinery/pkg/types"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// table holds the replacements in JSON, under the names of their PVCs. It requires level.InPlaceRestores.
	table = "_replacements"
	// copyTimeout keeps a forgotten restore from replacing data much later.
	copyTimeout = 24 * time.Hour
)

// ref identifies one instance of a PVC.
type ref struct {
	Name string    `json:"name"`
	UID  types.UID `json:"uid"`
}

// replacement is an authorized request to give Claim the volume of Copy.
type replacement struct {
	Namespace string    `json:"namespace"`
	Claim     ref       `json:"claim"`
	Copy      ref       `json:"copy"`
	Deadline  time.Time `json:"deadline"`
	// KeepFormer leaves the replaced volume in Copy.
	KeepFormer bool `json:"keepFormer,omitempty"`
	// MovedTo is the node to which the copy was asked to move.
	MovedTo string `json:"movedTo,omitempty"`
	// Exchanged means that the PVCs have each other's volumes. The record does not change after that, so older pods
	// may use the replaced volume.
	Exchanged bool `json:"exchanged,omitempty"`
	// Failure is why the volumes will not be exchanged.
	Failure string `json:"failure,omitempty"`

	// revision is that of the stored record, or 0.
	revision uint64
}

func decodeReplacement(e *state.Entry) (replacement, bool) {
	r := replacement{revision: e.ModRevision}
	err := json.Unmarshal(e.Value(), &r)
	return r, err == nil
}

func replacementOf(view state.View, namespace, name string) (replacement, bool) {
	e, ok := view.Get(state.Key{Resource: table, Namespace: namespace, Name: name})
	if !ok {
		return replacement{}, false
	}
	return decodeReplacement(e)
}

func replacements(view state.View, namespace string) (all []replacement) {
	for e := range view.List(table, namespace) {
		if r, ok := decodeReplacement(e); ok {
			all = append(all, r)
		}
	}
	return all
}

// activeReplacement returns the unfinished replacement that involves a PVC.
func activeReplacement(view state.View, c *claim) (replacement, bool) {
	for _, r := range replacements(view, c.Namespace) {
		if r.Failure == "" && (r.Claim.UID == c.UID || r.Copy.UID == c.UID) {
			return r, true
		}
	}
	return replacement{}, false
}

// find returns one of the replacement's PVCs, or nil if it was deleted.
func (r replacement) find(view state.View, wanted ref) *claim {
	c := claimOf(view, r.Namespace, wanted.Name)
	if c == nil || c.UID != wanted.UID || c.DeletionTimestamp != nil {
		return nil
	}
	return c
}

// operation returns an operation that fails if the record has changed.
func (r replacement) operation(action storev1.Action) *storev1.Operation {
	op := &storev1.Operation{
		Key:          &storev1.Key{Resource: table, Namespace: r.Namespace, Name: r.Claim.Name},
		Action:       action,
		Precondition: storev1.Precondition_PRECONDITION_REVISION,
		Revision:     r.revision,
	}
	if r.revision == 0 {
		op.Precondition = storev1.Precondition_PRECONDITION_ABSENT
	}
	return op
}

func (r replacement) put() *storev1.Operation {
	value, err := json.Marshal(r)
	if err != nil {
		panic("recovery: a replacement cannot be encoded: " + err.Error())
	}
	op := r.operation(storev1.Action_ACTION_PUT)
	op.Value = value
	return op
}
