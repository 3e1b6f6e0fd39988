package journal

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal/record"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// ListChanges implements HistoryService.
func (j *Journal) ListChanges(ctx context.Context, r *historyv1.ListChangesRequest) (*historyv1.ListChangesResponse, error) {
	out := &historyv1.ListChangesResponse{RetainedSince: record.Timestamp(j.retainedSince())}
	method, needs := historyv1.HistoryService_ListChanges_FullMethodName, permission("list", r.GetNamespace())
	err := j.serve(ctx, method, r.GetResource()+"/"+r.GetName(), needs, func(c *caller) error {
		q, err := j.newQuery(c, r)
		if err != nil {
			return err
		}
		if len(r.GetOwnerUids()) > maxOwners {
			return status.Errorf(codes.InvalidArgument, "a query may name at most %d owners, not %d", maxOwners, len(r.GetOwnerUids()))
		}
		p := &changesPage{kinds: j.config.Kinds, caller: c, request: r, owners: sets.New(r.GetOwnerUids()...), actions: sets.New(r.GetActions()...), limit: q.limit}
		p.restrict(&q)
		out.NextPageToken, out.Gaps, err = j.search(ctx, q, p)
		for _, change := range p.changes {
			slices.Reverse(change.Entries)
		}
		out.Changes = p.changes
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

type changesPage struct {
	kinds   *registry.Table
	caller  *caller
	request *historyv1.ListChangesRequest
	owners  sets.Set[string]
	actions sets.Set[historyv1.Action]
	limit   int

	changes []*historyv1.Change
	size    int
}

// restrict narrows a query to the requested changes and classes.
func (p *changesPage) restrict(q *query) {
	r := p.request
	q.firstChange = max(r.GetId(), min(r.GetAfterId(), q.lastChange-1)+1)
	if r.GetId() > 0 {
		q.lastChange = r.GetId()
	}
	if r.GetBeforeId() > 0 {
		q.lastChange = min(q.lastChange, r.GetBeforeId()-1)
	}
	exits := p.actions.Has(historyv1.Action_ACTION_CONTAINER_EXIT)
	if exits {
		q.classes = append(q.classes, historyv1.Class_CLASS_CONTAINERS)
	}
	if exits && len(p.actions) == 1 {
		return
	}
	q.classes = append(q.classes, historyv1.Class_CLASS_PEOPLE, historyv1.Class_CLASS_AUTOMATION)
	if r.GetIncludeControllers() {
		q.classes = append(q.classes, historyv1.Class_CLASS_CONTROLLERS)
	}
}

// is reports whether a value is the wanted one, or none is wanted.
func is(value, wanted string) bool { return wanted == "" || value == wanted }

func (p *changesPage) matches(r *historyv1.Record) bool {
	want := p.request
	return is(r.Resource, want.GetResource()) && is(r.Name, want.GetName()) && is(string(r.Uid), want.GetUid()) &&
		is(r.WorkloadKind, want.GetWorkloadKind()) && is(r.Workload, want.GetWorkload()) && is(r.Command, want.GetCommand()) &&
		(is(r.User, want.GetUser()) || r.Impersonator == want.GetUser()) &&
		(len(p.actions) == 0 || p.actions.Has(r.Action)) &&
		(!r.Component || want.GetIncludeControllers() || r.Class == historyv1.Class_CLASS_CONTAINERS) &&
		(len(p.owners) == 0 || slices.ContainsFunc(r.OwnerUids, func(uid []byte) bool { return p.owners.Has(string(uid)) })) &&
		p.caller.mayRead(r)
}

func (p *changesPage) continues(r *historyv1.Record) bool {
	return len(p.changes) > 0 && p.changes[len(p.changes)-1].GetId() == r.Change
}

func (p *changesPage) full(r *historyv1.Record) bool {
	return p.size >= maxPageBytes || (len(p.changes) == p.limit && !p.continues(r))
}

func (p *changesPage) add(r *historyv1.Record) error {
	entry, err := record.Entry(r, p.kinds, p.request.GetWithObjects())
	if err != nil {
		return err
	}
	if !p.continues(r) {
		p.changes = append(p.changes, record.Change(r))
	}
	change := p.changes[len(p.changes)-1]
	change.Entries = append(change.Entries, entry)
	p.size += proto.Size(entry)
	return nil
}

// ListEvents implements HistoryService.
func (j *Journal) ListEvents(ctx context.Context, r *historyv1.ListEventsRequest) (*historyv1.ListEventsResponse, error) {
	out := &historyv1.ListEventsResponse{RetainedSince: record.Timestamp(j.retainedSince())}
	needs := auth.Request{Verb: "list", Resource: schema.GroupResource{Resource: record.Events}, Namespace: r.GetNamespace()}
	err := j.serve(ctx, historyv1.HistoryService_ListEvents_FullMethodName, r.GetKind()+"/"+r.GetName(), needs, func(c *caller) error {
		q, err := j.newQuery(c, r)
		if err != nil {
			return err
		}
		q.classes = []historyv1.Class{historyv1.Class_CLASS_EVENTS}
		p := &eventsPage{request: r, limit: q.limit, seen: sets.New[string]()}
		out.NextPageToken, out.Gaps, err = j.search(ctx, q, p)
		out.Events = p.events
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

type eventsPage struct {
	request *historyv1.ListEventsRequest
	limit   int

	events []*historyv1.Event
	seen   sets.Set[string] // UIDs
	size   int
}

func (p *eventsPage) matches(r *historyv1.Record) bool {
	want := p.request
	return !p.seen.Has(string(r.Uid)) && is(r.WorkloadKind, want.GetWorkloadKind()) && is(r.Workload, want.GetWorkload()) &&
		record.Involves(r, want.GetKind(), want.GetName())
}

func (p *eventsPage) full(*historyv1.Record) bool {
	return p.size >= maxPageBytes || len(p.events) == p.limit
}

func (p *eventsPage) add(r *historyv1.Record) error {
	event, err := record.Event(r)
	if err == nil && is(event.GetType(), p.request.GetType()) {
		p.events, p.size = append(p.events, event), p.size+proto.Size(event)
		p.seen.Insert(event.GetUid())
	}
	return err
}
