package replica

import (
	"context"
	"errors"
	"testing"
)

func TestCanceledCallerDoesNotPreempt(t *testing.T) {
	var l locks
	held, release, err := l.acquire(t.Context(), true, "data")
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := l.acquire(canceled, true, "data"); !errors.Is(err, context.Canceled) {
		t.Errorf("acquire returned %v, want %v", err, context.Canceled)
	}
	if err := context.Cause(held); err != nil {
		t.Errorf("the holder was interrupted: %v", err)
	}
}
