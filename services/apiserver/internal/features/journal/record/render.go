package record

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// text returns a copy that is valid in a protobuf string, and does not keep the record's block in memory.
func text(s string) string { return strings.Clone(strings.ToValidUTF8(s, "\uFFFD")) }

// Timestamp converts Unix nanoseconds, of which 0 means unknown.
func Timestamp(unixNano int64) *timestamppb.Timestamp {
	if unixNano == 0 {
		return nil
	}
	return timestamppb.New(time.Unix(0, unixNano))
}

func timestampOf(t metav1.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t.Time)
}

// Change returns the change that a record belongs to, without entries.
func Change(r *historyv1.Record) *historyv1.Change {
	return &historyv1.Change{
		Id: r.Change, Time: Timestamp(r.TimeUnixNano),
		User: text(r.User), Impersonator: text(r.Impersonator), Client: text(r.Client), Command: text(r.Command), Component: r.Component,
		Git: gitOrigin(r),
	}
}

func gitOrigin(r *historyv1.Record) *historyv1.GitOrigin {
	if r.GitSource == "" {
		return nil
	}
	return &historyv1.GitOrigin{Source: text(r.GitSource), Commit: text(r.GitCommit), ImageUpdate: r.GitImageUpdate}
}

// Entry converts a record other than an Event.
func Entry(r *historyv1.Record, builtIn *registry.Table, withObjects bool) (e *historyv1.Entry, err error) {
	e = &historyv1.Entry{
		Revision: r.Revision, Action: r.Action, Resource: text(r.Resource), Kind: text(r.Kind), Name: text(r.Name), Uid: text(string(r.Uid)),
		WorkloadKind: text(r.WorkloadKind), Workload: text(r.Workload), Gone: r.Gone,
	}
	if r.Resource != Namespaces {
		e.Namespace = text(r.Namespace)
	}
	for _, uid := range r.OwnerUids {
		e.OwnerUids = append(e.OwnerUids, text(string(uid)))
	}
	for _, key := range r.ChangedKeys {
		e.ChangedKeys = append(e.ChangedKeys, text(key))
	}
	if r.Action == historyv1.Action_ACTION_CONTAINER_EXIT {
		var t corev1.ContainerStateTerminated
		err = t.Unmarshal(r.After)
		e.ContainerExit = &historyv1.ContainerExit{
			Container: text(r.Container), ExitCode: t.ExitCode, Reason: text(t.Reason), Message: text(t.Message),
			StartTime: timestampOf(t.StartedAt), FinishTime: timestampOf(t.FinishedAt),
		}
	} else if withObjects {
		if e.Before, err = asJSON(r, r.Before, builtIn); err == nil {
			e.After, err = asJSON(r, r.After, builtIn)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("decode %s %q at revision %d: %w", r.Resource, r.Name, r.Revision, err)
	}
	return e, nil
}

func asJSON(r *historyv1.Record, value []byte, builtIn *registry.Table) ([]byte, error) {
	if len(value) == 0 {
		return nil, nil
	}
	if r.Custom {
		return customJSON(r, value)
	}
	k, ok := builtIn.ByStoreResource(r.Resource)
	if !ok { // recorded by a newer version
		return nil, nil
	}
	obj := k.New()
	if err := obj.Unmarshal(value); err != nil {
		return nil, err
	}
	registry.SetNestedTypes(obj)
	obj.GetObjectKind().SetGroupVersionKind(k.GVK)
	return json.Marshal(obj)
}

// Field numbers of customresource.Object.
const (
	customFieldsField  = 2
	customVersionField = 3
)

// customJSON converts a custom resource without its CRD, which may have changed or been deleted.
func customJSON(r *historyv1.Record, value []byte) ([]byte, error) {
	version := schema.GroupVersion{Group: schema.ParseGroupResource(r.Resource).Group, Version: string(find(value, customVersionField))}
	head := metav1.PartialObjectMetadata{APIVersion: version.String(), Kind: r.Kind}
	if err := head.ObjectMeta.Unmarshal(find(value, wire.Metadata)); err != nil {
		return nil, err
	}
	out, err := json.Marshal(head)
	if fields := find(value, customFieldsField); err == nil && len(fields) > len("{}") {
		out[len(out)-1] = ','
		out = append(out, fields[1:]...)
	}
	return out, err
}

// Involves reports whether the record of an Event is about an object. An empty kind or name matches all.
func Involves(r *historyv1.Record, kind, name string) bool {
	of := involvedIn(r.After)
	return (kind == "" || kind == string(of.kind)) && (name == "" || name == string(of.name))
}

// Event converts the record of an Event.
func Event(r *historyv1.Record) (*historyv1.Event, error) {
	var e corev1.Event
	if err := e.Unmarshal(r.After); err != nil {
		return nil, fmt.Errorf("decode event %q at revision %d: %w", r.Name, r.Revision, err)
	}
	count := max(e.Count, 1)
	if e.Series != nil {
		count = max(count, e.Series.Count)
	}
	return &historyv1.Event{
		Uid: text(string(e.UID)), Namespace: text(r.Namespace),
		Kind: text(e.InvolvedObject.Kind), Name: text(e.InvolvedObject.Name), FieldPath: text(e.InvolvedObject.FieldPath),
		WorkloadKind: text(r.WorkloadKind), Workload: text(r.Workload),
		Type: text(e.Type), Reason: text(e.Reason), Message: text(e.Message), Source: text(cmp.Or(e.Source.Component, e.ReportingController)),
		Count: count, FirstTime: timestampOf(e.CreationTimestamp), LastTime: Timestamp(r.TimeUnixNano),
	}, nil
}
