package undo

import (
	"context"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
)

// longCommand is a history in which one command has created the ConfigMaps 1 to 100. Each ID is also a name.
type longCommand struct{}

func (longCommand) ListChanges(_ context.Context, q *historyv1.ListChangesRequest) (*historyv1.ListChangesResponse, error) {
	page := &historyv1.ListChangesResponse{}
	for id := uint64(100); id > 0; id-- {
		name := fmt.Sprint(id)
		if (q.GetId() != 0 && q.GetId() != id) || (q.GetName() != "" && q.GetName() != name) {
			continue
		}
		created := fmt.Appendf(nil, `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q}}`, name)
		page.Changes = append(page.Changes, &historyv1.Change{Id: id, Command: "apply", Entries: []*historyv1.Entry{{After: created}}})
	}
	return page, nil
}

func TestOneObjectOfATooLargeCommand(t *testing.T) {
	find := func(object *undov1.Selector) (objects int, err error) {
		c := newCluster(t.Context(), &Service{history: longCommand{}})
		c.unread = 1000
		change, err := c.find(&undov1.PlanRequest{Id: 7, Object: object})
		return len(change.Objects), err
	}
	if _, err := find(nil); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("the whole command: %v", err)
	}
	if objects, err := find(&undov1.Selector{Resource: "configmaps", Name: "7"}); objects != 1 || err != nil {
		t.Errorf("one object: found %d objects, %v", objects, err)
	}
}
