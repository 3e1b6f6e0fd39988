// Package record decides which events of the state the journal keeps, and converts them to records and the
// records to API messages. Recording follows every write, so it compares encodings and decodes only Secrets.
package record

import (
	"bytes"
	"cmp"
	"strings"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Recorder converts events to records. It is not safe for concurrent use.
type Recorder struct {
	store   *state.Store
	builtIn *registry.Table
	emit    func(*historyv1.Record)

	kinds     map[string]kind     // by resource
	workloads map[string]workload // by namespace and UID

	// These are reused for each event.
	record        historyv1.Record
	before, after object
}

// NewRecorder returns a recorder that calls emit with each record. emit must not retain the record.
func NewRecorder(store *state.Store, builtIn *registry.Table, emit func(*historyv1.Record)) *Recorder {
	return &Recorder{store: store, builtIn: builtIn, emit: emit, kinds: map[string]kind{}, workloads: map[string]workload{}}
}

// Trim frees the buffers of large objects.
func (r *Recorder) Trim() {
	r.record.Reset()
	r.before, r.after = object{}, object{}
}

// Record emits the records of an event at the given time, in Unix nanoseconds. Most events have one or none.
func (r *Recorder) Record(e state.Event, time int64) {
	about := cmp.Or(e.Entry, e.Prev)
	resource := about.Key.Resource
	if (e.Entry == nil && (resource == Events || resource == forgottenTable)) || (resource != forgottenTable && ignored(resource)) {
		return
	}
	out, author := &r.record, e.Origin.Author
	*out = historyv1.Record{
		Revision: e.Revision, Change: e.Origin.First, TimeUnixNano: time,
		User: author.User, Impersonator: author.Impersonator, Client: author.Client, Command: author.Command, Component: author.Component,
		GitSource: author.GitSource, GitCommit: author.GitCommit, GitImageUpdate: author.GitImageUpdate,
		Resource: resource, Namespace: about.Key.Namespace, Name: about.Key.Name,
	}
	switch resource {
	case forgottenTable:
		r.forgotten(e.Entry)
		return
	case Events:
		load(&r.after, e.Entry)
		r.event()
		return
	case Namespaces:
		out.Namespace = out.Name
	case definitions:
		delete(r.kinds, out.Name)
	}
	load(&r.before, e.Prev)
	load(&r.after, e.Entry)
	r.change(e, r.kindOf(resource, e.Revision))
}

func load(o *object, e *state.Entry) {
	value := o.value[:0]
	if e != nil {
		value = e.AppendValue(value)
	}
	o.parse(value)
}

// event records the current form of an Event.
func (r *Recorder) event() {
	out := &r.record
	w := r.workloadOf(out.Namespace, involvedIn(r.after.value), 0)
	out.User, out.Impersonator, out.Client, out.Command = "", "", "", ""
	out.GitSource, out.GitCommit, out.GitImageUpdate = "", "", false
	out.Class, out.Uid, out.WorkloadKind, out.Workload, out.After = historyv1.Class_CLASS_EVENTS, r.after.uid, w.kind, w.name, r.after.unmanaged()
	r.emit(out)
}

// change records a write of any other object.
func (r *Recorder) change(e state.Event, k kind) {
	out, last := &r.record, &r.after
	if e.Entry == nil {
		last = &r.before
	}
	out.Action = r.action(e, k)
	exits := r.exits(e)
	if out.Action == historyv1.Action_ACTION_UNSPECIFIED && len(exits) == 0 {
		return
	}
	out.Kind, out.Custom, out.Uid, out.OwnerUids, out.Gone = k.name, k.custom, last.uid, last.owners, e.Entry == nil
	out.WorkloadKind, out.Workload = k.name, out.Name
	if last.controlled() {
		w := r.workloadOf(out.Namespace, last.controller, 0)
		out.WorkloadKind, out.Workload = w.kind, w.name
		if chained(k.name) != "" {
			r.remember(out.Namespace, last.uid, w)
		}
	}
	out.Class = classOf(out, last.controlled() || isGitRoutine(out, last.meta))
	if isApplicationRecord(out, last.meta) {
		out.Class = historyv1.Class_CLASS_CONTROLLERS
	}
	// Such pods are most of the writes in a cluster, and their controller's template describes them.
	routinePod := out.Resource == pods && last.controlled() && out.Class == historyv1.Class_CLASS_CONTROLLERS
	switch {
	case out.Action == historyv1.Action_ACTION_UNSPECIFIED, routinePod && out.Action == historyv1.Action_ACTION_UPDATE:
	case routinePod:
		r.emit(out)
	default:
		r.setObjects()
		r.emit(out)
	}
	for _, exit := range exits {
		out.Action, out.Class = historyv1.Action_ACTION_CONTAINER_EXIT, historyv1.Class_CLASS_CONTAINERS
		out.Container, out.Before, out.After = exit.container, nil, []byte(exit.terminated)
		r.emit(out)
	}
}

// action returns ACTION_UNSPECIFIED if only the status or the managed fields changed.
func (r *Recorder) action(e state.Event, k kind) historyv1.Action {
	switch {
	case e.Prev == nil:
		return historyv1.Action_ACTION_CREATE
	case e.Entry == nil && r.before.terminating:
		return historyv1.Action_ACTION_REMOVE
	case e.Entry == nil || (r.after.terminating && !r.before.terminating):
		return historyv1.Action_ACTION_DELETE
	case !bytes.Equal(r.before.meta, r.after.meta):
		return historyv1.Action_ACTION_UPDATE
	case reportsGitStatus(&r.record, r.after.meta), isApplicationRecord(&r.record, r.after.meta):
		return historyv1.Action_ACTION_UNSPECIFIED
	case k.custom: // Any change outside the status subresource increments metadata.generation.
		return historyv1.Action_ACTION_UNSPECIFIED
	case !equalWithout(r.before.body, r.after.body, k.status):
		return historyv1.Action_ACTION_UPDATE
	}
	return historyv1.Action_ACTION_UNSPECIFIED
}

func classOf(r *historyv1.Record, routine bool) historyv1.Class {
	// A write that bypasses the API has no user.
	automated := r.Component || r.User == "" || (r.Impersonator == "" && strings.HasPrefix(r.User, access.ServiceAccountPrefix))
	switch {
	case !automated:
		return historyv1.Class_CLASS_PEOPLE
	case routine, r.Component && !deletes(r):
		return historyv1.Class_CLASS_CONTROLLERS
	}
	return historyv1.Class_CLASS_AUTOMATION
}

func deletes(r *historyv1.Record) bool {
	return r.Action == historyv1.Action_ACTION_DELETE || r.Action == historyv1.Action_ACTION_REMOVE
}

// setObjects adds the objects to the record. They have managed fields only if an undo needs to restore them.
func (r *Recorder) setObjects() {
	out := &r.record
	switch updates := out.Action == historyv1.Action_ACTION_UPDATE; {
	case deletes(out):
		out.Before = r.before.value
	case updates && !out.Component:
		out.Before, out.After = r.before.value, r.after.value
	case updates:
		out.Before, out.After = r.before.unmanaged(), r.after.unmanaged()
	default:
		out.After = r.after.unmanaged()
	}
	switch {
	case out.Resource == secrets:
		redact(out)
	case isConfidential(out):
		out.Before = withoutContent(out.Before, out.Custom)
		out.After = withoutContent(out.After, out.Custom)
	}
}
