package application

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

const (
	// MaxRevisions is the number of revisions that a record keeps.
	MaxRevisions = 10

	recordKey = "record.json"
	format    = 1
	maxBytes  = 1000 << 10
)

// Record is what Muster knows about an application. A viewer can read it, so it has no secret value, and no digest of one.
type Record struct {
	Format int   `json:"format"`
	Owner  Owner `json:"owner"`
	// Objects are those that the revisions have applied, and that no client of the application has removed since.
	Objects []Object `json:"objects,omitempty"`
	// Revisions are in ascending order.
	Revisions []Revision `json:"revisions,omitempty"`
	// Content is the keyed digest of the last content that the owner, a Git source, has claimed. ContentRevision is its revision.
	Content         string `json:"content,omitempty"`
	ContentRevision int    `json:"contentRevision,omitempty"`
}

// Client is a kind of client that deploys.
type Client string

// The clients.
const (
	CLI       Client = "CLI"
	Dashboard Client = "Dashboard"
	Git       Client = "Git"
)

// Owner is the client that has the application's input. A rollback does not change it.
type Owner struct {
	Client Client `json:"client"`
	// Namespace, Source and Path identify the target of a Git source.
	Namespace string `json:"namespace,omitempty"`
	Source    string `json:"source,omitempty"`
	Path      string `json:"path,omitempty"`
}

// String names the owner for users.
func (o Owner) String() string {
	switch o.Client {
	case Git:
		return "Git source " + o.Source
	case Dashboard:
		return "the dashboard"
	}
	return "the CLI"
}

// Object is an object of the application.
type Object struct {
	Group     string `json:"group,omitempty"`
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// Fingerprint is that of a workload's pod template, as the server has stored it.
	Fingerprint string `json:"fingerprint,omitempty"`
}

// Outcome is the result of a revision's last deployment.
type Outcome string

// The outcomes. A deployment that is in progress, or was interrupted, has none.
const (
	Succeeded Outcome = "Succeeded"
	Failed    Outcome = "Failed"
)

// Revision is one version of an application. Its objects and its input are in the record's Secret.
type Revision struct {
	Number int       `json:"number"`
	Time   time.Time `json:"time"`
	// Author is the user, as the client reports it.
	Author string `json:"author,omitempty"`
	Client Client `json:"client"`
	Commit string `json:"commit,omitempty"`
	// Restores is the earlier revision that this revision deploys again, or 0.
	Restores int `json:"restores,omitempty"`
	// Changes compares the revision with its predecessor.
	Changes []Change `json:"changes,omitempty"`
	// Images are the images of all containers and volumes.
	Images []string `json:"images,omitempty"`
	// Digests has the digests with which the images without a digest have run, by tag.
	Digests map[string]string `json:"digests,omitempty"`
	// Done has the steps that a retry must not repeat. Only the newest revision has them.
	Done    []string `json:"done,omitempty"`
	Outcome Outcome  `json:"outcome,omitempty"`
	// MayRecover is true if the revision was applied in full, and has failed only because a service did not work yet.
	MayRecover bool `json:"mayRecover,omitempty"`
	// Completed has the Deployments and DaemonSets of a Compose project that have run to completion, with the completion.Hash of
	// each. A workload's own record of its completed work is deleted with the workload.
	Completed map[string]string `json:"completed,omitempty"`
}

// Origin says for users where a revision came from.
func (r Revision) Origin() string {
	switch {
	case r.Restores != 0:
		return "rollback to " + strconv.Itoa(r.Restores)
	case r.Commit != "":
		return "commit " + gitstatus.ShortCommit(r.Commit)
	}
	return string(r.Client)
}

// Newest returns the newest revision, or nil.
func (r *Record) Newest() *Revision {
	if len(r.Revisions) == 0 {
		return nil
	}
	return &r.Revisions[len(r.Revisions)-1]
}

// Number returns the number of the newest revision, or 0.
func (r *Record) Number() int {
	if newest := r.Newest(); newest != nil {
		return newest.Number
	}
	return 0
}

// IsOverruled reports whether a user has deployed a revision after the last revision of the Git source that owns the application.
func (r *Record) IsOverruled() bool { return r.Owner.Client == Git && r.Number() > r.ContentRevision }

// Revision returns the revision with a number, or nil.
func (r *Record) Revision(number int) *Revision {
	i := slices.IndexFunc(r.Revisions, func(revision Revision) bool { return revision.Number == number })
	if i < 0 {
		return nil
	}
	return &r.Revisions[i]
}

// Previous returns the revision to which a rollback returns by default, or nil. It is the last revision that has
// succeeded before the newest, or before the revision that the newest restores. A rollback that has not succeeded is repeated.
func (r *Record) Previous() *Revision {
	if newest := r.Newest(); newest != nil && newest.Restores != 0 && newest.Outcome != Succeeded {
		if target := r.Revision(newest.Restores); target != nil && target.Outcome == Succeeded {
			return target
		}
	}
	before := r.Number()
	for at := r.Newest(); at != nil && at.Restores != 0 && at.Restores < before; at = r.Revision(before) {
		before = at.Restores
	}
	for i, revision := range slices.Backward(r.Revisions) {
		if revision.Number < before && revision.Outcome == Succeeded {
			return &r.Revisions[i]
		}
	}
	return nil
}

// Observation is what a client sees of the newest revision before it replaces or removes the revision's workloads.
type Observation struct {
	// Completed and Digests are as in Revision.
	Completed, Digests map[string]string
	// Works is true if all services work.
	Works bool
}

// Note adds an observation to the newest revision, and its completed workloads also to the revisions that it restores.
func (r *Record) Note(o Observation) {
	at := r.Newest()
	if at != nil && at.MayRecover && o.Works {
		at.Outcome = Succeeded
		at.MayRecover = false
	}
	if at != nil && at.Digests == nil {
		at.Digests = o.Digests
	}
	for at != nil && len(o.Completed) > 0 {
		all := maps.Clone(o.Completed)
		maps.Copy(all, at.Completed)
		at.Completed = all
		if at.Restores >= at.Number { // The record is damaged.
			return
		}
		at = r.Revision(at.Restores)
	}
}

// Append adds a revision with the next number, and drops the oldest. The last revision that has succeeded stays, however
// many fail after it.
func (r *Record) Append(next Revision) {
	next.Number = r.Number() + 1
	lastGood := 0
	for i, revision := range r.Revisions {
		r.Revisions[i].Done = nil
		if revision.Outcome == Succeeded {
			lastGood = revision.Number
		}
	}
	r.Revisions = append(r.Revisions, next)
	for len(r.Revisions) > MaxRevisions {
		i := slices.IndexFunc(r.Revisions, func(revision Revision) bool { return revision.Number != lastGood })
		r.Revisions = slices.Delete(r.Revisions, i, i+1)
	}
}

// Shrink makes the record fit in a ConfigMap. It drops the details of the oldest revisions first, and then the last objects.
func (r *Record) Shrink() {
	isTooLarge := func() bool { return len(r.Data()[recordKey]) > maxBytes }
	for i := 0; i < len(r.Revisions) && isTooLarge(); i++ {
		r.Revisions[i].Changes = nil
		r.Revisions[i].Images = nil
		r.Revisions[i].Digests = nil
	}
	for len(r.Objects) > 0 && isTooLarge() {
		r.Objects = r.Objects[:len(r.Objects)/2]
	}
}

// Of reads the record in a ConfigMap.
func Of(configMap *corev1.ConfigMap) (Record, error) {
	var r Record
	if err := bounded.UnmarshalJSON([]byte(configMap.Data[recordKey]), &r); err != nil {
		return Record{}, fmt.Errorf("configmap/%s is damaged: delete it, which deletes only the application's revisions: %w", configMap.Name, err)
	}
	if r.Format != format {
		return Record{}, fmt.Errorf("configmap/%s has the format %d: upgrade muster", configMap.Name, r.Format)
	}
	return r, nil
}

// Data returns the data of the record's ConfigMap.
func (r Record) Data() map[string]string {
	r.Format = format
	encoded, _ := json.Marshal(r) // These types always encode.
	return map[string]string{recordKey: string(encoded)}
}
