package provisioner_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/provisioner"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// usable is how many bytes the node can store before it evicts pods.
const usable = 30 << 20

// rig is a cluster whose volumes are all on one node.
type rig struct {
	*testing.T
	client *sdk.Client
	local  directory.Driver

	mu     sync.Mutex
	cache  []*corev1.PersistentVolume // what the node has heard of
	events []string
}

func inBubble(t *testing.T, test func(r *rig)) {
	dir := t.TempDir()
	randtest.Bubble(t, func(t *testing.T) {
		r := &rig{T: t, client: sdktest.New(t).Client(t), local: directory.Driver{Dir: dir}}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		k := provisioner.New(provisioner.Config{
			Client: r.client, Local: r.local, Volumes: r, Events: r, Fill: r.fill, Logger: slog.New(slog.DiscardHandler),
			InUse: func(string, string) bool { return false }, Node: func() *corev1.Node { return &corev1.Node{Name: "n1"} },
			Delete:  func(pv *corev1.PersistentVolume) error { return r.local.Delete(pv.Spec.CSI.VolumeHandle) },
			Reserve: func(_ context.Context, disk runtime.Disk) int64 { return disk.Available - usable },
		})
		go func() { done <- k.Run(ctx) }()
		defer func() {
			cancel()
			<-done
		}()
		test(r)
	})
}

func (r *rig) List() []*corev1.PersistentVolume {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.cache)
}

func (r *rig) OnChange(func(old, now *corev1.PersistentVolume)) (remove func()) { return func() {} }

func (r *rig) WaitSynced(context.Context) error { return nil }

func (r *rig) Event(_ sdk.Object, _, reason, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, reason+": "+fmt.Sprintf(format, args...))
}

// make has a volume with a file in it.
func (r *rig) make(name, handle string, policy corev1.PersistentVolumeReclaimPolicy) *corev1.PersistentVolume {
	r.Helper()
	pv, err := sdk.Create(r.Context(), r.client, &corev1.PersistentVolume{
		Name: name, Finalizers: []string{volumebinding.LocalData},
		Spec: corev1.PersistentVolumeSpec{
			PersistentVolumeReclaimPolicy: policy,
			PersistentVolumeSource:        corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: volumebinding.LocalDriver, VolumeHandle: handle}},
		},
	})
	if err != nil {
		r.Fatal(err)
	}
	pv.Status.Phase = corev1.VolumeReleased
	if pv, err = sdk.UpdateStatus(r.Context(), r.client, pv); err != nil {
		r.Fatal(err)
	}
	if err := os.MkdirAll(r.local.Path(handle), 0o755); err != nil {
		r.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(r.local.Path(handle), "file"), nil, 0o600); err != nil {
		r.Fatal(err)
	}
	return pv
}

// delete returns the volume as it is while it waits for the node.
func (r *rig) delete(name string) *corev1.PersistentVolume {
	r.Helper()
	if err := sdk.Delete[*corev1.PersistentVolume](r.Context(), r.client, "", name, sdk.DeleteOptions{}); err != nil {
		r.Fatal(err)
	}
	pv, err := sdk.Get[*corev1.PersistentVolume](r.Context(), r.client, "", name)
	if err != nil {
		r.Fatal(err)
	}
	return pv
}

// hear has the node know these volumes, and waits until it has looked at them.
func (r *rig) hear(all ...*corev1.PersistentVolume) {
	r.mu.Lock()
	r.cache = all
	r.mu.Unlock()
	synctest.Sleep(2 * time.Minute)
}

func (r *rig) hasData(handle string) bool {
	_, err := os.Stat(filepath.Join(r.local.Path(handle), "file"))
	return err == nil
}

// TestDeletedVolumes has the data go with its volume, but not that which somebody is to keep.
func TestDeletedVolumes(t *testing.T) {
	inBubble(t, func(r *rig) {
		for _, test := range []struct {
			name, handle string
			policy       corev1.PersistentVolumeReclaimPolicy
			stays        bool
		}{
			{"goes", "goes", corev1.PersistentVolumeReclaimDelete, false},
			{"kept", "kept", corev1.PersistentVolumeReclaimRetain, true},
			{"twice", "shared", corev1.PersistentVolumeReclaimDelete, true},
		} {
			other := r.make(test.name+"-other", "shared", corev1.PersistentVolumeReclaimDelete)
			r.make(test.name, test.handle, test.policy)
			r.hear(r.delete(test.name), other)
			if _, err := sdk.Get[*corev1.PersistentVolume](r.Context(), r.client, "", test.name); !apierrors.IsNotFound(err) {
				r.Errorf("%s: the volume is still there: %v", test.name, err)
			}
			if r.hasData(test.handle) != test.stays {
				r.Errorf("%s: has data is %t, want %t: %q", test.name, !test.stays, test.stays, r.events)
			}
		}
	})
}

// TestVolumeMadeAgain has a node that hears late of it keep the new volume's data.
func TestVolumeMadeAgain(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.make("data", "data", corev1.PersistentVolumeReclaimDelete)
		old := r.delete("data")
		r.hear(old)
		if r.hasData("data") {
			r.Fatal("the data of a deleted volume is still there")
		}
		r.make("data", "data", corev1.PersistentVolumeReclaimDelete)
		r.hear(old)
		stale := old.DeepCopy()
		stale.UID = "of-before-a-restart"
		r.hear(stale)
		if !r.hasData("data") {
			r.Error("the data of a new volume was deleted with the old one")
		}
	})
}
