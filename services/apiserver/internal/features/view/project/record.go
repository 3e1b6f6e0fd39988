package project

import (
	"math"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/text/printable"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// These limit the changes that a page shows of one revision, and the bytes of each.
const (
	maxChanges = 32
	maxChange  = 384
)

// RecordName returns the name of the ConfigMap with the record of a Compose project or of manifests.
func (k Key) RecordName() string {
	return application.ID{Namespace: k.Namespace, Kind: application.Kind(k.Kind), Name: k.Name}.RecordName()
}

// Record is what views keep of an application's record. A namespace's users can write anything there, and the three bytes
// "{}," decode to a revision of 200 bytes.
type Record struct {
	// Record has only what drift depends on: its valid objects, and the number and outcome of its newest revision.
	application.Record
	// Page describes the record for the application's page. It must not be modified.
	Page *viewv1.ApplicationRecord
}

// RecordOf returns an empty record for a damaged one, which the next deployment reports.
func RecordOf(configMap *corev1.ConfigMap) *Record {
	record, _ := application.Of(configMap)
	page := describeRecord(configMap.Namespace, &record)
	if newest := record.Newest(); newest != nil {
		record.Revisions = []application.Revision{{Number: newest.Number, Outcome: newest.Outcome}}
	}
	valid := slices.DeleteFunc(record.Objects, func(o application.Object) bool { return o.Kind == "" || o.Name == "" })
	record.Objects = slices.Clone(valid)
	return &Record{Record: record, Page: page}
}

// describeRecord returns a record for a page. An empty record is unreadable.
func describeRecord(namespace string, record *application.Record) *viewv1.ApplicationRecord {
	if record.Format == 0 {
		return &viewv1.ApplicationRecord{Failure: "The application's record is damaged, or from a newer version of Muster."}
	}
	described := describeOwner(namespace, record.Owner)
	below := math.MaxInt32
	for _, revision := range slices.Backward(record.Revisions) {
		if revision.Number <= 0 || revision.Number >= below || len(described.Revisions) == application.MaxRevisions {
			break
		}
		below = revision.Number
		described.Revisions = append(described.Revisions, describeRevision(revision))
	}
	return described
}

func describeOwner(namespace string, owner application.Owner) *viewv1.ApplicationRecord {
	switch {
	case owner.Client == application.CLI, owner.Client == application.Dashboard:
		return &viewv1.ApplicationRecord{Owner: string(owner.Client)}
	case owner.Client == application.Git && gitstatus.Reaches(owner.Namespace, namespace):
		source := Key{Git, owner.Namespace, line(owner.Source, maxWord)}
		return &viewv1.ApplicationRecord{Owner: string(owner.Client), Source: source.Reference(), Path: line(owner.Path, maxMessage)}
	}
	return &viewv1.ApplicationRecord{}
}

func describeRevision(r application.Revision) *viewv1.Revision {
	described := &viewv1.Revision{
		Number:       uint32(r.Number),
		Author:       line(r.Author, maxWord),
		Origin:       line(r.Origin(), maxWord),
		Outcome:      line(string(r.Outcome), maxWord),
		ChangesTotal: uint32(len(r.Changes)),
	}
	if time := timestamppb.New(r.Time); time.IsValid() && !r.Time.IsZero() {
		described.Time = time
	}
	for _, change := range r.Changes[:min(len(r.Changes), maxChanges)] {
		described.Changes = append(described.Changes, line(change.String(), maxChange))
	}
	return described
}

// line returns one printable line of at most limit bytes.
func line(text string, limit int) string {
	return clip.Ellipsis(printable.Escape(clip.Ellipsis(text, limit)), limit)
}
