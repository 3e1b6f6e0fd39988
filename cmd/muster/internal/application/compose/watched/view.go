package watched

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// tick is how often a wait checks its time limits while nothing changes.
const tick = 100 * time.Millisecond

// View follows the namespace.
type View struct {
	api       *sdk.Client
	namespace string

	mu      sync.Mutex
	objects Snapshot
	// shared is true while a reader may have objects.
	shared  bool
	changed chan struct{}
	// tracked has the last state of the pods that were passed to Track, also after their deletion.
	tracked Snapshot
}

type runner interface {
	Run(context.Context) error
	WaitSynced(context.Context) error
}

// Kind creates the informer that keeps one kind of a view up to date.
type Kind func(*View) runner

// Follow is the Kind of the type T.
func Follow[T sdk.Object](v *View) runner {
	i := informer.New[T](v.api, informer.Options{Namespace: v.namespace})
	i.OnChange(func(old, now T) {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.shared {
			v.objects = maps.Clone(v.objects)
			v.shared = false
		}
		if reflect.ValueOf(now).IsNil() {
			delete(v.objects, KeyOf(old))
		} else {
			v.objects[KeyOf(now)] = now
			if v.tracked[KeyOf(now)] != nil {
				v.tracked[KeyOf(now)] = now
			}
		}
		close(v.changed)
		v.changed = make(chan struct{})
	})
	return i
}

// followIfAllowed is Follow for a kind that has no objects in the view of a user who may not read it.
func followIfAllowed[T sdk.Object](v *View) runner {
	return optional{inner: Follow[T](v), denied: make(chan struct{})}
}

// optional is a runner for which a missing permission is no failure.
type optional struct {
	inner  runner
	denied chan struct{}
}

func (o optional) Run(ctx context.Context) error {
	err := o.inner.Run(ctx)
	if apierrors.IsForbidden(err) {
		close(o.denied)
		<-ctx.Done()
		return nil
	}
	return err
}

func (o optional) WaitSynced(ctx context.Context) error {
	synced := make(chan error, 1)
	go func() { synced <- o.inner.WaitSynced(ctx) }() // It ends with ctx.
	select {
	case <-o.denied:
		return nil
	case err := <-synced:
		return err
	}
}

var (
	// RunningKinds are enough for the commands that neither create nor delete objects. The role view may read them.
	RunningKinds = []Kind{
		Follow[*appsv1.Deployment],
		Follow[*appsv1.DaemonSet],
		Follow[*batchv1.Job],
		followIfAllowed[*batchv1.CronJob], // A role for projects without jobs need not cover CronJobs.
		Follow[*appsv1.ReplicaSet],
		Follow[*appsv1.ControllerRevision],
		Follow[*corev1.Pod],
		Follow[*corev1.Service],
	}
	AllKinds = slices.Concat(RunningKinds, []Kind{
		Follow[*corev1.Secret],
		Follow[*corev1.ConfigMap],
		Follow[*corev1.PersistentVolumeClaim],
		Follow[*networkingv1.Ingress],
		Follow[*networkingv1.NetworkPolicy],
	})
)

// Run calls do with a view of the namespace. The context of do ends if a watch fails or the servers stop responding.
func Run(parent context.Context, api *sdk.Client, namespace string, kinds []Kind, do func(context.Context, *View) error) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	v := &View{api: api, namespace: namespace, objects: Snapshot{}, tracked: Snapshot{}, changed: make(chan struct{})}
	var informers []runner
	for _, kind := range kinds {
		i := kind(v)
		informers = append(informers, i)
		running.Go(func() { cancel(i.Run(ctx)) })
	}
	running.Go(func() { cancel(v.probe(ctx)) })
	for _, i := range informers {
		if err := i.WaitSynced(ctx); err != nil {
			return context.Cause(ctx)
		}
	}
	err := do(ctx, v)
	if err != nil && ctx.Err() != nil && parent.Err() == nil {
		return context.Cause(ctx)
	}
	return err
}

// probe returns when no server responds. Informers would retry forever.
func (v *View) probe(ctx context.Context) error {
	for wait.Sleep(ctx, grpccall.Timeout) {
		call, cancel := context.WithTimeout(ctx, grpccall.Timeout)
		_, err := sdk.Get[*corev1.ConfigMap](call, v.api, v.namespace, "compose") // Any response will do.
		silent := err != nil && errors.Is(call.Err(), context.DeadlineExceeded)
		cancel()
		if silent {
			return grpccall.ErrNoResponse
		}
	}
	return nil
}

// Now returns the present objects.
func (v *View) Now() Snapshot {
	s, _ := v.read()
	return s
}

func (v *View) read() (s Snapshot, changed <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.shared = true
	return v.objects, v.changed
}

// Track returns a function that returns the last known states of pods.
func (v *View) Track(pods []*corev1.Pod) func() []*corev1.Pod {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, pod := range pods {
		v.tracked[KeyOf(pod)] = cmp.Or(v.objects[KeyOf(pod)], sdk.Object(pod))
	}
	return func() (last []*corev1.Pod) {
		v.mu.Lock()
		defer v.mu.Unlock()
		for _, pod := range pods {
			last = append(last, v.tracked[KeyOf(pod)].(*corev1.Pod))
		}
		return last
	}
}

// Until calls check after every change and every tick, until check returns true or an error.
func (v *View) Until(ctx context.Context, check func(Snapshot) (bool, error)) error {
	for {
		s, changed := v.read()
		if done, err := check(s); done || err != nil {
			return err
		}
		wait.For(ctx, changed, tick)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

// Within is Until for a condition that may never hold. It reports whether the condition held in time.
func (v *View) Within(ctx context.Context, limit time.Duration, check func(Snapshot) bool) (held bool, err error) {
	start := time.Now()
	err = v.Until(ctx, func(s Snapshot) (bool, error) {
		held = check(s)
		return held || time.Since(start) >= limit, nil
	})
	return held, err
}
