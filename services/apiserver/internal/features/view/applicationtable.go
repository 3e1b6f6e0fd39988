package view

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
)

// applicationTable is the state of one WatchTable stream of applications.
type applicationTable struct {
	request *viewv1.WatchTableRequest
	words   []string
	column  int // the index of the sort column, or -1
	// last is what the client has, with all rows.
	last *viewv1.WatchTableResponse
}

func applicationColumns() []*viewv1.Column {
	return []*viewv1.Column{{Name: "Kind"}, {Name: "Ready"}, {Name: "Version"}, {Name: "Addresses"}}
}

func (a *application) cells(routes *routeFinder) []string {
	return []string{a.reference().Kind, a.ready(routes.snap), clipped(a.version()), routes.summary(a.workloads)}
}

func (s *Service) watchApplications(c call, t *applicationTable, stream viewv1.ViewService_WatchTableServer) (err error) {
	if t.request.LabelSelector != "" || t.request.FieldSelector != "" {
		return rpc.Refused(apierrors.NewBadRequest(fmt.Sprintf("the table %q accepts no selectors: use filter", t.request.Resource)))
	}
	t.column, err = sortColumn(t.request.Sort, applicationColumns())
	if err != nil {
		return rpc.Refused(err)
	}
	return s.watch(stream.Context(), applicationCall(c), func(snap *snapshot) error {
		if err := snap.require(t.request.Namespace, workloadResources()...); err != nil {
			return err
		}
		response := t.update(t.compute(snap))
		if response != nil {
			snap.send(stream, response)
		}
		return nil
	})
}

// compute returns the whole window.
func (t *applicationTable) compute(snap *snapshot) *viewv1.WatchTableResponse {
	routes := &routeFinder{snap: snap}
	response := &viewv1.WatchTableResponse{}
	var selected []*application
	var matches []match
	for _, a := range newProjectFinder(snap).applications(t.request.Namespace) {
		c := a.condition(snap)
		bad := health.Unhealthy(c.health)
		if (t.request.Unhealthy && !bad) || !t.contains(a, c, routes) {
			continue
		}
		if bad {
			response.Unhealthy++
		}
		m := newMatch(t.request.Sort, a.Name, a.created, c.health)
		if t.column >= 0 {
			m.text = a.cells(routes)[t.column]
		}
		m.rank = len(selected)
		selected = append(selected, a)
		matches = append(matches, m)
	}
	for i, m := range cut(t.request, matches) {
		a := selected[m.rank]
		c := a.condition(snap)
		response.Rows = append(response.Rows, &viewv1.Row{
			Position: uint32(i),
			Object:   a.reference(),
			Created:  &timestamppb.Timestamp{Seconds: a.created},
			Health:   c.health,
			Status:   c.status,
			Cells:    a.cells(routes),
		})
	}
	response.Total = uint32(len(matches))
	response.Size = uint32(len(response.Rows))
	return response
}

// contains reports whether each word of the filter is in an application's row, or names one of its workloads, their images
// or their Compose projects.
func (t *applicationTable) contains(a *application, c condition, routes *routeFinder) bool {
	if len(t.words) == 0 {
		return true
	}
	texts := append(a.cells(routes), a.Name, a.Namespace, c.status)
	for _, it := range a.workloads {
		texts = append(texts, it.name)
		texts = append(texts, factsOf(it).images...)
		if it.marks != nil {
			texts = append(texts, it.marks.Compose)
		}
	}
	return containsAll(strings.ToLower(strings.Join(texts, "\n")), t.words)
}

// update returns what the client lacks of a window, or nil.
func (t *applicationTable) update(next *viewv1.WatchTableResponse) *viewv1.WatchTableResponse {
	last := t.last
	t.last = next
	isKnown := func(row *viewv1.Row) bool {
		return row.Position < last.GetSize() && proto.Equal(row, last.Rows[row.Position])
	}
	response := &viewv1.WatchTableResponse{Total: next.Total, Unhealthy: next.Unhealthy, Size: next.Size}
	response.Rows = slices.DeleteFunc(slices.Clone(next.Rows), isKnown)
	if last == nil {
		response.Columns = applicationColumns()
	} else if len(response.Rows) == 0 && next.Total == last.Total && next.Unhealthy == last.Unhealthy {
		return nil
	}
	return response
}
