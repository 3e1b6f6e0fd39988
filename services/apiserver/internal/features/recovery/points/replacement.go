package points

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// table holds the replacements in JSON, under the names of their first PVCs.
	table = "_replacements"
	// copyTimeout keeps a forgotten restore from replacing data much later.
	copyTimeout = 24 * time.Hour
	// reportDelay is how long a client may take to learn that a replacement has ended.
	reportDelay = 5 * time.Second
)

// Incarnation returns the value of Service.ClusterID. A cluster that is restored with its identity keeps its ID, but not its epoch.
func Incarnation(cluster string, epoch uint64) string { return fmt.Sprintf("%s/%d", cluster, epoch) }

// ref identifies one instance of a PVC.
type ref struct {
	Name string    `json:"name"`
	UID  types.UID `json:"uid"`
}

// part gives Claim the data of Copy, and Copy the data of Claim.
type part struct {
	Claim ref `json:"claim"`
	Copy  ref `json:"copy"`
	// KeepFormer leaves the replaced data in Copy.
	KeepFormer bool `json:"keepFormer,omitempty"`
	// MovedTo is the node to which the copy was asked to move.
	MovedTo string `json:"movedTo,omitempty"`

	// Volume and Epoch are the PersistentVolume of Claim and its epoch at the time of the request.
	Volume string `json:"volume,omitempty"`
	Epoch  int64  `json:"epoch,omitempty"`
	// Disposable means that the restore point still has the data of Copy.
	Disposable bool `json:"disposable,omitempty"`
	// Directory is the node's identity of the restored data. With it, the node exchanges the directories.
	Directory string `json:"directory,omitempty"`
	// Rebinds means that the node's file system cannot do that, so that the PVCs exchange their PersistentVolumes.
	Rebinds bool `json:"rebinds,omitempty"`
	// Swapped means that the node has exchanged the directories.
	Swapped bool `json:"swapped,omitempty"`
}

// awaitsSwap reports whether the node has yet to exchange the directories.
func (p *part) awaitsSwap() bool { return p.Directory != "" && !p.Swapped }

// replacement is an authorized request to replace the data of PVCs together.
type replacement struct {
	Namespace string `json:"namespace"`
	part
	Deadline time.Time `json:"deadline"`
	// Exchanged means that older pods may use data that is replaced, so that they have to stop.
	Exchanged bool `json:"exchanged,omitempty"`
	// Failure is why the replacement has ended early.
	Failure string `json:"failure,omitempty"`

	// ID is also that of the moment with the replaced data. It is empty, like all following fields, if the restore began
	// before an upgrade from v0.5.0. Such a restore must still finish, because its PVCs may be half exchanged.
	ID      string `json:"id,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	More    []part `json:"more,omitempty"`
	// Source names the target and the moment that is restored, or is empty.
	Source string `json:"source,omitempty"`
	// Former is what belongs to the replaced data.
	Former    former     `json:"former,omitzero"`
	Redeploys []redeploy `json:"redeploys,omitempty"`
	// Repeats means that an interrupted restore has already created the moment with ID.
	Repeats bool `json:"repeats,omitempty"`
	// Cutoff is the revision at which Exchanged was set. It is stored with the next change.
	Cutoff uint64 `json:"cutoff,omitempty"`
	// Ended is when the volumes were released to their pods, after a success or a failure.
	Ended time.Time `json:"ended,omitzero"`

	// revision is that of the stored record, or 0.
	revision uint64
}

// former has the fields of a trashv1.Moment that describe the application.
type former struct {
	Application  string    `json:"application,omitempty"`
	Revision     int32     `json:"revision,omitempty"`
	RevisionTime time.Time `json:"revisionTime,omitzero"`
	Change       uint64    `json:"change,omitempty"`
}

func (r *replacement) parts() []*part {
	all := []*part{&r.part}
	for i := range r.More {
		all = append(all, &r.More[i])
	}
	return all
}

// partOf returns the part that replaces the data of a PVC, or nil.
func (r *replacement) partOf(name string) *part {
	for _, p := range r.parts() {
		if p.Claim.Name == name {
			return p
		}
	}
	return nil
}

// concerns is false for a PVC that has only the name of a part, and is too new for the replacement's client to be following it.
func (r *replacement) concerns(c *claim) bool {
	return r.partOf(c.Name).Claim.UID == c.UID || r.Ended.IsZero() || c.CreationTimestamp.Sub(r.Ended) < reportDelay
}

func decodeReplacement(e *state.Entry) (*replacement, bool) {
	r := &replacement{revision: e.ModRevision}
	err := json.Unmarshal(e.Value(), r)
	if r.Exchanged && r.Cutoff == 0 {
		r.Cutoff = e.ModRevision
	}
	return r, err == nil
}

// replacementOf returns the replacement of a PVC's data, or nil.
func replacementOf(view state.View, namespace, name string) *replacement {
	for _, r := range replacements(view, namespace) {
		if r.partOf(name) != nil {
			return r
		}
	}
	return nil
}

func replacements(view state.View, namespace string) (all []*replacement) {
	for e := range view.List(table, namespace) {
		if r, ok := decodeReplacement(e); ok {
			all = append(all, r)
		}
	}
	return all
}

// activePart returns the part of an unfinished replacement that involves a PVC, or nil.
func activePart(view state.View, c *claim) *part {
	for _, r := range replacements(view, c.Namespace) {
		parts := r.parts()
		i := slices.IndexFunc(parts, func(p *part) bool { return p.Claim.UID == c.UID || p.Copy.UID == c.UID })
		if i >= 0 && r.Failure == "" && r.Ended.IsZero() {
			return parts[i]
		}
	}
	return nil
}

// find returns one of the replacement's PVCs, or nil if it is gone. It may be terminating.
func (r *replacement) find(view state.View, wanted ref) *claim {
	c := claimOf(view, r.Namespace, wanted.Name)
	if c == nil || c.UID != wanted.UID {
		return nil
	}
	return c
}

// operation returns an operation that fails if the record has changed.
func (r *replacement) operation(action storev1.Action) *storev1.Operation {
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

func (r *replacement) put() *storev1.Operation {
	value, err := json.Marshal(r)
	if err != nil {
		panic("recovery: a replacement cannot be encoded: " + err.Error())
	}
	op := r.operation(storev1.Action_ACTION_PUT)
	op.Value = value
	return op
}
