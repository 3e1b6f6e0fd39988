//go:build long

package released_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
)

const (
	writers       = 4
	writeInterval = 10 * time.Millisecond
	loadLabel     = "load"
)

// load creates and updates ConfigMaps through the SDK, and watches them. Any failed call fails
// the test.
type load struct {
	t          *testing.T
	client     *sdk.Client
	stopWrites func()

	mu           sync.Mutex
	acknowledged map[string]string // The last state that was written, by name.
	watched      map[string]string // The last state that the watch reported, by name.
}

func startLoad(t *testing.T, c *cluster) *load {
	t.Helper()
	client := c.dial(t)
	l := &load{t: t, client: client, acknowledged: map[string]string{}, watched: map[string]string{}}
	stop := make(chan struct{})
	var writing, watching sync.WaitGroup
	l.stopWrites = sync.OnceFunc(func() {
		close(stop)
		writing.Wait()
	})
	t.Cleanup(func() {
		l.stopWrites()
		watching.Wait()
	})
	watching.Go(func() { l.watch(t.Context()) })
	for i := range writers {
		writing.Go(func() { l.write(t.Context(), stop, i) })
	}
	return l
}

// fail reports an error, unless the end of the test caused it.
func (l *load) fail(err error) {
	if l.t.Context().Err() == nil {
		l.t.Error(err)
	}
}

// write creates objects and updates each once, until stop is closed or a write fails.
func (l *load) write(ctx context.Context, stop <-chan struct{}, writer int) {
	for i := 0; ; i++ {
		select {
		case <-stop:
			return
		case <-time.After(writeInterval):
		}
		name := fmt.Sprintf("load-%d-%d", writer, i)
		object, err := sdk.Create(ctx, l.client, &corev1.ConfigMap{
			Namespace: "default", Name: name, Labels: map[string]string{loadLabel: ""},
			Data: map[string]string{"state": "created"},
		})
		if err != nil {
			l.fail(fmt.Errorf("create %s: %w", name, err))
			return
		}
		object.Data["state"] = "updated"
		if _, err := sdk.Update(ctx, l.client, object); err != nil {
			l.fail(fmt.Errorf("update %s: %w", name, err))
			return
		}
		l.mu.Lock()
		l.acknowledged[name] = "updated"
		l.mu.Unlock()
	}
}

// watch checks that no change is repeated or out of order.
func (l *load) watch(ctx context.Context) {
	options := sdk.WatchOptions{Namespace: "default", LabelSelector: loadLabel, SendInitialEvents: true}
	for event, err := range sdk.Watch[*corev1.ConfigMap](ctx, l.client, options).All() {
		if err != nil {
			l.fail(fmt.Errorf("watch: %w", err))
			return
		}
		if event.Object == nil || event.Type == sdk.Bookmark {
			continue
		}
		name, state := event.Object.Name, event.Object.Data["state"]
		l.mu.Lock()
		before, known := l.watched[name]
		l.watched[name] = state
		l.mu.Unlock()
		if known && (before != "created" || state != "updated") {
			l.fail(fmt.Errorf("watch: %s changed from %q to %q", name, before, state))
		}
	}
}

// await waits until a condition on the maps holds. It ends the test if the test has failed,
// because the writers or the watch may have stopped.
func (l *load) await(condition func() error) {
	l.t.Helper()
	poll.NoError(l.t, func() error {
		if l.t.Failed() {
			l.t.FailNow()
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		return condition()
	})
}

// awaitWrites waits until n more objects have been written.
func (l *load) awaitWrites(n int) {
	l.t.Helper()
	l.mu.Lock()
	want := len(l.acknowledged) + n
	l.mu.Unlock()
	l.await(func() error {
		if len(l.acknowledged) < want {
			return fmt.Errorf("%d objects were written, want %d", len(l.acknowledged), want)
		}
		return nil
	})
}

// finish stops the writers, and checks that every acknowledged write was watched and is stored.
func (l *load) finish() {
	l.t.Helper()
	l.stopWrites()
	l.await(func() error {
		if !maps.Equal(l.acknowledged, l.watched) {
			return errors.New("watch (-acknowledged +watched):\n" + cmp.Diff(l.acknowledged, l.watched))
		}
		return nil
	})
	stored := map[string]string{}
	for object, err := range sdk.All[*corev1.ConfigMap](l.t.Context(), l.client, sdk.ListOptions{Namespace: "default", LabelSelector: loadLabel}) {
		if err != nil {
			l.t.Fatal(err)
		}
		stored[object.Name] = object.Data["state"]
	}
	if diff := cmp.Diff(l.acknowledged, stored); diff != "" {
		l.t.Errorf("list (-acknowledged +stored):\n%s", diff)
	}
	l.t.Logf("wrote and found %d objects", len(stored))
}
