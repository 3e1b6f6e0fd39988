package diskbudget_test

import (
	"errors"
	"testing"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/diskbudget"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	ample    = 32 << 20
	lastPart = diskbudget.LastPart - 1
	oldSize  = 100 << 10
)

var (
	user       = &storev1.Author{User: "ann"}
	controller = &storev1.Author{User: "system:kube-controller-manager", Component: true}
	operator   = &storev1.Author{User: "system:serviceaccount:shop:operator"}
)

func put(name string, size int) *storev1.Operation {
	return &storev1.Operation{Key: &storev1.Key{Resource: "things", Name: name}, Action: storev1.Action_ACTION_PUT, Value: make([]byte, size)}
}

func event() *storev1.Operation {
	op := put("event", 1<<10)
	op.ExpiresUnix = 1
	return op
}

func remove(name string) *storev1.Operation {
	return &storev1.Operation{Key: &storev1.Key{Resource: "things", Name: name}, Action: storev1.Action_ACTION_DELETE}
}

// leader has a state with the entry "old", which its writes do not change.
type leader struct {
	view    state.View
	budget  diskbudget.Budget
	reserve int64
	now     time.Time
}

func newLeader(reserve int64) *leader {
	store := state.New()
	store.Apply(1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: []*storev1.Operation{put("old", oldSize)}}}})
	return &leader{view: store.View(), reserve: reserve, now: time.Now()}
}

func (l *leader) write(author *storev1.Author, operations ...*storev1.Operation) error {
	tx := &storev1.Transaction{Operations: operations, Authors: []*storev1.Author{author}}
	budget, err := l.budget.Admit(l.view, []*storev1.Transaction{tx}, l.reserve, l.now)
	if err == nil {
		l.budget = budget
	}
	return err
}

// exhaust repeats a write until it is rejected, and returns how often it was accepted.
func (l *leader) exhaust(t *testing.T, author *storev1.Author, op *storev1.Operation) int {
	t.Helper()
	for n := range 10_000 {
		if l.write(author, op) != nil {
			return n
		}
	}
	t.Fatalf("%s can create entries without limit", author.GetUser())
	return 0
}

func TestOnlyNoticeableGrowthIsRejected(t *testing.T) {
	for name, c := range map[string]struct {
		operations []*storev1.Operation
		want       error
	}{
		"deletion":                      {[]*storev1.Operation{remove("old")}, nil},
		"update of the same size":       {[]*storev1.Operation{put("old", oldSize)}, nil},
		"small creation":                {[]*storev1.Operation{put("new", 2<<10)}, nil},
		"deletion that keeps a copy":    {[]*storev1.Operation{remove("old"), put("kept", oldSize)}, nil},
		"large creation":                {[]*storev1.Operation{put("new", oldSize)}, diskbudget.ErrGrows},
		"update that doubles":           {[]*storev1.Operation{put("old", 2*oldSize)}, diskbudget.ErrGrows},
		"creation with a vain deletion": {[]*storev1.Operation{remove("absent"), put("new", oldSize)}, diskbudget.ErrGrows},
	} {
		if err := newLeader(ample).write(user, c.operations...); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestAllowancesAreSeparateAndStopsNeedNone(t *testing.T) {
	l := newLeader(ample)
	if l.exhaust(t, controller, event()) == 0 || l.exhaust(t, controller, put("new", 1<<10)) == 0 || l.exhaust(t, user, put("new", 1<<10)) == 0 {
		t.Error("one kind of write has used up the allowance of another")
	}
	if err := l.write(controller, put("old", oldSize+500)); err != nil {
		t.Errorf("setting a deletion timestamp: %v", err)
	}
	l.now = l.now.Add(time.Hour)
	if err := l.write(controller, event()); err != nil {
		t.Errorf("an event an hour later: %v", err)
	}
	if l.write(user, put("new", 1<<10)) == nil {
		t.Error("time has renewed the allowance of entries that do not expire")
	}
	if err := errors.Join(l.write(user, remove("old")), l.write(user, put("new", 1<<10))); err != nil {
		t.Errorf("a creation after a deletion: %v", err)
	}
}

func TestLastPartWaitsForAUser(t *testing.T) {
	l := newLeader(lastPart)
	update := put("old", oldSize)
	rejectsRoutine := func(when string) {
		for _, author := range []*storev1.Author{controller, operator} {
			if err := l.write(author, update); !errors.Is(err, diskbudget.ErrLastPart) {
				t.Errorf("an update by %s %s: %v", author.GetUser(), when, err)
			}
		}
	}
	if err := l.write(controller, remove("old")); err != nil {
		t.Errorf("a controller's deletion: %v", err)
	}
	rejectsRoutine("before the stop")
	if err := errors.Join(l.write(user, update), l.write(controller, update)); err != nil {
		t.Errorf("a stop and its consequence: %v", err)
	}
	l.now = l.now.Add(time.Hour)
	rejectsRoutine("long after the stop")
}
