package containerd

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/pkg/cio"
)

// slowContainer takes a while to create its task.
type slowContainer struct {
	client.Container
	takes time.Duration
}

func (c slowContainer) NewTask(ctx context.Context, _ cio.Creator, _ ...client.NewTaskOpts) (client.Task, error) {
	select {
	case <-time.After(c.takes):
	case <-ctx.Done():
	}
	return nil, ctx.Err()
}

func TestCancelledTaskCreationFinishesUnlessItHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for takes, finishes := range map[time.Duration]bool{time.Second: true, time.Hour: false} {
			if _, err := newTask(ctx, slowContainer{takes: takes}, cio.NullIO); (err == nil) != finishes {
				t.Errorf("a creation of %v: %v", takes, err)
			}
		}
	})
}

// slowTask takes two seconds to start.
type slowTask struct{ client.Task }

func (slowTask) Start(ctx context.Context) error {
	_, err := slowContainer{takes: 2 * time.Second}.NewTask(ctx, nil)
	return err
}

func TestCancelledStartFinishesOnlyIfItHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := startTask(ctx, slowTask{}); err != nil {
			t.Errorf("cancelled during the start: %v", err)
		}
		if err := startTask(ctx, slowTask{}); err == nil {
			t.Error("the task started although the call was already cancelled")
		}
	})
}
