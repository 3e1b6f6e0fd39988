package replica

import (
	"errors"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/hashicorp/raft"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// What is committed by the others alone is not applied before it is on disk here.
func TestFSMWaitsForTheDisk(t *testing.T) {
	broken := errors.New("input/output error")
	m := newFSM(state.New(), func(error) {}, nil, nil, onDisk(func(index uint64) error {
		if index > 1 {
			return broken
		}
		return nil
	}))
	for index, fails := range []bool{false, true} {
		log := &raft.Log{Index: uint64(index) + 1, Type: raft.LogCommand, Data: new(batch).command(time.Now())}
		if _, failed := m.Apply(log).(error); failed != fails || m.applied != 1 {
			t.Errorf("entry %d: failed %v, applied up to %d", log.Index, failed, m.applied)
		}
	}
}

func TestFSMDoesNotRetainAnAppliedEntry(t *testing.T) {
	m := newFSM(state.New(), func(err error) { t.Error(err) }, nil, nil, onDisk(func(uint64) error { return nil }))
	put := &storev1.Operation{Key: &storev1.Key{Resource: "r", Name: "a"}, Action: storev1.Action_ACTION_PUT, Value: []byte("v"), Index: []string{"i"}}
	data, err := (&storev1.Command{Transactions: []*storev1.Transaction{{Id: make([]byte, 16), Operations: []*storev1.Operation{put}}}}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	entry := weak.Make(&data[0])
	m.Apply(&raft.Log{Index: 1, Type: raft.LogCommand, Data: data})
	runtime.GC()
	if entry.Value() != nil { // A pool survives one collection.
		t.Error("the entry is still in memory")
	}
	runtime.KeepAlive(m)
}
