package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const (
	defaultWindow = 100
	maxWindow     = 500
	maxSelector   = 4096 // bytes
	// cellLifetime is how long the cells of an unchanged object are reused. Some contain times, such as "5m ago".
	cellLifetime = 5 * time.Second
)

// table is the state of one WatchTable stream.
type table struct {
	request   *viewv1.WatchTableRequest
	resources []string
	workloads bool
	words     []string
	// inProjects is true if rows name their projects.
	inProjects bool

	// These are set by the first refresh, and again if the resource's CRD changes.
	kind    *registry.Kind
	layout  layout
	columns []*viewv1.Column
	column  int // the index of the sort column, or -1
	labels  labels.Selector
	fields  fields.Selector

	// These are what the client has.
	started          bool
	total, unhealthy uint32
	window           []shown
	rendered         time.Time // when all cells were last computed
}

type shown struct {
	item      *item
	cells     []string
	condition condition
	projects  []project.Key
}

// WatchTable implements ViewService.
func (s *Service) WatchTable(request *viewv1.WatchTableRequest, stream viewv1.ViewService_WatchTableServer) error {
	words, err := parseWords("filter", request.Filter)
	switch {
	case err != nil:
	case request.Limit > maxWindow:
		err = apierrors.NewBadRequest(fmt.Sprintf("limit must be at most %d", maxWindow))
	case len(request.LabelSelector)+len(request.FieldSelector) > maxSelector:
		err = apierrors.NewBadRequest(fmt.Sprintf("the selectors must be at most %d bytes long", maxSelector))
	}
	if err != nil {
		return rpc.Refused(err)
	}
	t := &table{request: request, words: words, resources: []string{request.Resource}, workloads: request.Resource == "workloads"}
	c := call{
		method: viewv1.ViewService_WatchTable_FullMethodName, namespace: request.Namespace, resources: t.resources,
		interval: 100 * time.Millisecond, idle: 2 * cellLifetime,
	}
	if request.Resource == "applications" {
		return s.watchApplications(c, &applicationTable{request: request, words: words}, stream)
	}
	if t.workloads {
		t.resources = workloadResources()
		c.resources = append(workloadResources(), "services", ingresses, httpRoutes)
	} else if findKind(s.config.Objects.Kinds(), request.Resource) == nil {
		s.config.Objects.CatchUp(stream.Context()) // The CRD may have just been created through another server.
		if findKind(s.config.Objects.Kinds(), request.Resource) == nil {
			return rpc.Refused(notServed(request.Resource))
		}
	}
	if t.workloads || runsPods(request.Resource) || slices.Contains([]string{cronJobs, jobs, "pods"}, request.Resource) {
		c.consults = append(diagnosis.RoleResources(), "pods") // A crash also changes its workload's status.
	}
	t.inProjects = t.workloads || slices.Contains(workloadResources(), request.Resource)
	if t.inProjects {
		c.consults = append(c.consults, gitRecords, helmRecords)
	}
	return s.watch(stream.Context(), c, func(snap *snapshot) error {
		response, err := t.refresh(snap)
		if response != nil {
			snap.send(stream, response)
		}
		return err
	})
}

func notServed(resource string) error {
	err := apierrors.NewNotFound(schema.GroupResource{}, "")
	err.ErrStatus.Message = fmt.Sprintf("the server does not store the resource %q", clipped(resource))
	return err
}

// parseWords splits a filter into words in lower case.
func parseWords(field, text string) ([]string, error) {
	if len(text) > maxText {
		return nil, apierrors.NewBadRequest(fmt.Sprintf("%s must be at most %d bytes long", field, maxText))
	}
	return strings.Fields(strings.ToLower(text)), nil
}

// prepare interprets the request for the resource's current kind.
func (t *table) prepare(kind *registry.Kind) (err error) {
	t.kind, t.layout = kind, layoutOf(kind)
	if t.workloads {
		t.layout = workloadLayout()
	}
	var columns []*viewv1.Column
	for _, c := range t.layout.columns {
		columns = append(columns, &viewv1.Column{Name: c.Name, Wide: c.Wide})
	}
	if t.workloads {
		columns = append(columns, &viewv1.Column{Name: "Hosts"})
	}
	if t.started && !slices.EqualFunc(columns, t.columns, func(a, b *viewv1.Column) bool { return a.Name == b.Name }) {
		return apierrors.NewServiceUnavailable("the columns of " + t.request.Resource + " have changed: watch the table again")
	}
	t.columns = columns
	t.column, err = sortColumn(t.request.Sort, columns)
	if err != nil {
		return err
	}
	t.labels, t.fields, err = objects.ParseSelectors(kind, t.request.LabelSelector, t.request.FieldSelector)
	return err
}

// refresh returns the next response, or nil if nothing has changed for the client.
func (t *table) refresh(snap *snapshot) (*viewv1.WatchTableResponse, error) {
	kind := snap.kind(t.resources[0])
	if kind == nil {
		return nil, notServed(t.request.Resource)
	}
	if kind != t.kind {
		if err := t.prepare(kind); err != nil {
			return nil, err
		}
	}
	if !t.workloads {
		snap.name, _ = t.fields.RequiresExactMatch("metadata.name")
	}
	if err := snap.require(t.request.Namespace, t.resources...); err != nil {
		return nil, err
	}
	routes := routeFinder{snap: snap}
	buffer := matchBuffers.Get().(*[]match)
	defer matchBuffers.Put(buffer)
	matches, unhealthy := t.match(snap, &routes, (*buffer)[:0])
	*buffer = matches
	defer clear(matches)

	response := &viewv1.WatchTableResponse{Total: uint32(len(matches)), Unhealthy: unhealthy}
	response.Rows = t.show(cut(t.request, matches), &routes, snap)
	response.Size = uint32(len(t.window))
	if !t.started {
		response.Columns = t.columns
	} else if len(response.Rows) == 0 && response.Total == t.total && response.Unhealthy == t.unhealthy {
		return nil, nil
	}
	t.started, t.total, t.unhealthy = true, response.Total, response.Unhealthy
	return response, nil
}

// match appends the selected items, by namespace and name, and counts the unhealthy ones.
func (t *table) match(snap *snapshot, routes *routeFinder, matches []match) (_ []match, unhealthy uint32) {
	selects := !t.labels.Empty() || !t.fields.Empty()
	for _, resource := range t.resources {
		controlled := t.workloads && resource == jobs
		for it := range snap.items(resource, t.request.Namespace) {
			condition := snap.conditionOf(it)
			bad := health.Unhealthy(condition.health)
			if (t.request.Unhealthy && !bad) || (controlled && it.ownerKind != "") ||
				(selects && (!t.fields.Matches(it) || !t.labels.Matches(it.labels))) || !t.contains(it, routes, snap.now) {
				continue
			}
			if bad {
				unhealthy++
			}
			m := newMatch(t.request.Sort, it.name, it.created, condition.health)
			m.item = it
			switch {
			case t.column == len(t.layout.columns):
				m.text = routes.hosts(it)
			case t.column >= 0:
				m.text = t.layout.digest(it, snap.now).keys[t.column]
			}
			matches = append(matches, m)
		}
	}
	if t.workloads {
		slices.SortStableFunc(matches, func(a, b match) int {
			return cmp.Or(cmp.Compare(a.item.namespace, b.item.namespace), cmp.Compare(a.item.name, b.item.name))
		})
	}
	return matches, unhealthy
}

// contains reports whether a row contains all words of the filter.
func (t *table) contains(it *item, routes *routeFinder, now time.Time) bool {
	if len(t.words) == 0 {
		return true
	}
	text := t.layout.digest(it, now).text
	if t.workloads {
		text += "\n" + routes.hosts(it)
	}
	return containsAll(text, t.words)
}

func containsAll(text string, words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

// show replaces the window, and returns the rows that look different than before.
func (t *table) show(matches []match, routes *routeFinder, snap *snapshot) (changed []*viewv1.Row) {
	known, now := map[*item][]string{}, snap.now
	if now.Sub(t.rendered) >= cellLifetime {
		t.rendered = now
	} else {
		for _, row := range t.window {
			known[row.item] = row.cells[:len(t.layout.columns)]
		}
	}
	finder := newProjectFinder(snap)
	window := make([]shown, len(matches))
	for i, m := range matches {
		it := m.item
		cells, ok := known[it]
		if !ok {
			cells = t.layout.cells(it, now)
		}
		if t.workloads {
			cells = append(slices.Clip(cells), routes.hosts(it))
		}
		window[i] = shown{item: it, cells: cells, condition: snap.conditionOf(it)}
		if t.inProjects {
			window[i].projects = finder.of(it.namespace, it.marks)
		}
		if i >= len(t.window) || !window[i].looksLike(t.window[i]) {
			changed = append(changed, &viewv1.Row{
				Position: uint32(i), Object: it.reference(), Created: &timestamppb.Timestamp{Seconds: it.created},
				Health: window[i].condition.health, Status: window[i].condition.status, Cells: cells,
				Projects: projectReferences(window[i].projects),
			})
		}
	}
	t.window = window
	return changed
}

func (s shown) looksLike(other shown) bool {
	a, b := s.item, other.item
	return a.kind == b.kind && a.namespace == b.namespace && a.name == b.name && a.created == b.created &&
		s.condition == other.condition && slices.Equal(s.cells, other.cells) && slices.Equal(s.projects, other.projects)
}
