package provisioner_test

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/provisioner"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/sdk"
)

// notifying is a cache of volumes whose changes the test reports.
type notifying struct {
	*rig
	calls sync.Map
}

func (n *notifying) OnChange(call func(old, now *corev1.PersistentVolume)) (remove func()) {
	n.calls.Store(&call, call)
	return func() { n.calls.Delete(&call) }
}

func TestNamespacesShareCopiesAndDeletionCancelsThem(t *testing.T) {
	inBubble(t, func(r *rig) {
		var copying atomic.Int32
		cache := &notifying{rig: &rig{T: r.T}}
		c := provisioner.New(provisioner.Config{
			Client: r.client, Local: r.local, Volumes: cache, Events: r, Logger: slog.New(slog.DiscardHandler),
			InUse: func(string, string) bool { return false }, Node: func() *corev1.Node { return nil },
			Fill: func(ctx context.Context, _ string, _ int64, _ localvolume.Source) error {
				copying.Add(1)
				defer copying.Add(-1)
				<-ctx.Done()
				return ctx.Err()
			},
		})
		ctx, cancel := context.WithCancel(r.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { _ = c.Run(ctx) })
		var clones []*corev1.PersistentVolume
		for i, namespace := range []string{"a", "a", "a", "a", "a", "a", "b"} {
			name := "clone" + strconv.Itoa(i)
			clone := r.make(name, name, corev1.PersistentVolumeReclaimDelete)
			clone.Spec.ClaimRef = &corev1.ObjectReference{Namespace: namespace, Name: name}
			localvolume.SetSource(clone, localvolume.Source{Volume: "source"})
			clone, err := sdk.Update(r.Context(), r.client, clone)
			if err != nil {
				r.Fatal(err)
			}
			clones = append(clones, clone)
			cache.hear(clones...)
		}
		if got := copying.Load(); got != 5 {
			r.Errorf("%d copies are in progress, want 4 and 1", got)
		}
		cache.hear()
		for _, clone := range clones {
			for _, call := range cache.calls.Range {
				call.(func(old, now *corev1.PersistentVolume))(clone, nil)
			}
		}
		cache.hear()
		if copying.Load() != 0 {
			r.Errorf("%d copies of deleted volumes continue", copying.Load())
		}
	})
}
