// Package volumesnapshot serves VolumeSnapshots of local volumes. It does the work of both Kubernetes'
// snapshot-controller and a CSI driver's csi-snapshotter, and runs only while the CRDs exist. See DESIGN.md.
package volumesnapshot

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

const (
	classCRD    = "volumesnapshotclasses." + snapshotv1.GroupName
	contentCRD  = "volumesnapshotcontents." + snapshotv1.GroupName
	snapshotCRD = "volumesnapshots." + snapshotv1.GroupName

	// workers limits concurrent calls to agents, which may take minutes. As many again are spare, for other namespaces.
	workers = 32
)

// Config holds the dependencies of the controller.
type Config struct {
	Client *sdk.Client
	Caches *controller.Caches
	Events *events.Recorder
	// Dial returns a connection to a node's agent, which the controller closes.
	Dial func(*corev1.Node) (*grpc.ClientConn, error)
	// NoClass disables the creation of the VolumeSnapshotClass.
	NoClass bool
	Logger  *slog.Logger
}

// Controller serves VolumeSnapshots while Run is running.
type Controller struct {
	cfg   Config
	cache volumes.Cache
	crds  *informer.Informer[*metav1.PartialObjectMetadata]
	nodes *informer.Informer[*corev1.Node]
	// now is nil until the snapshot caches have synced.
	now atomic.Pointer[served]
	// wake enqueues a PVC in the PVC controller. It is nil while that controller is not running.
	wake atomic.Pointer[func(controller.Request)]
}

// New creates the controller. Call it before the caches run.
func New(cfg Config) *Controller {
	scheme := runtime.NewScheme()
	utilruntime.Must(snapshotv1.AddToScheme(scheme))
	sdk.RegisterTypes(scheme)
	return &Controller{
		cfg: cfg, cache: volumes.NewCache(cfg.Caches), nodes: controller.Cache[*corev1.Node](cfg.Caches),
		crds: controller.MetadataCache(cfg.Caches, sdk.TypeNameOf[*apiextensionsv1.CustomResourceDefinition]()),
	}
}

// Run serves snapshots until ctx ends. It starts once all three CRDs exist, and continues until none does,
// because the objects of a deleted CRD still have finalizers.
func (c *Controller) Run(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	defer c.crds.OnChange(func(_, _ *metav1.PartialObjectMetadata) {
		wait.Notify(changed)
	})()
	await := func(ctx context.Context, count int) bool {
		for c.installed() != count {
			select {
			case <-ctx.Done():
				return false
			case <-changed:
			}
		}
		return ctx.Err() == nil
	}
	for await(ctx, 3) {
		serving, stop := context.WithCancel(ctx)
		g, serving := errgroup.WithContext(serving)
		g.Go(func() error { return c.serve(serving) })
		await(serving, 0)
		stop()
		if err := g.Wait(); err != nil && !errors.Is(err, context.Canceled) {
			return fmt.Errorf("serve VolumeSnapshots: %w", err)
		}
	}
	return nil
}

// installed returns the number of snapshot CRDs that exist.
func (c *Controller) installed() (count int) {
	for _, name := range []string{classCRD, contentCRD, snapshotCRD} {
		if _, ok := c.crds.Get("", name); ok {
			count++
		}
	}
	return count
}

func (c *Controller) serve(ctx context.Context) error {
	caches := controller.NewCaches(controller.CachesConfig{Client: c.cfg.Client, Logger: c.cfg.Logger})
	s := newServed(c, caches)
	runner, err := controller.NewRunner(controller.RunnerConfig{
		Controllers: s.loops(), Caches: caches, Workers: workers, SpareWorkers: workers, Logger: c.cfg.Logger,
	})
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return caches.Run(ctx) })
	g.Go(func() error {
		if err := errors.Join(caches.WaitSynced(ctx), c.cfg.Caches.WaitSynced(ctx)); err != nil {
			return err
		}
		c.now.Store(s)
		defer c.now.Store(nil)
		return runner.Run(ctx)
	})
	return g.Wait()
}

// Input enqueues, in the PVC controller, the PVCs whose data source is a VolumeSnapshot that has changed.
func (c *Controller) Input() controller.Input {
	return controller.News(snapshotCRD, func(add func(controller.Request)) func() {
		c.wake.Store(&add)
		return func() { c.wake.Store(nil) }
	})
}

func (c *Controller) wakeClaims(snapshot controller.Request) {
	if wake := c.wake.Load(); wake != nil {
		for _, claim := range c.cache.Awaiting(snapshot.Namespace, snapshot.Name) {
			(*wake)(controller.Request{Namespace: claim.Namespace, Name: claim.Name})
		}
	}
}

// Origin returns a snapshot's data, or an error that tells the user why the data cannot be copied now.
func (c *Controller) Origin(namespace, name string) (volumes.Origin, error) {
	s := c.now.Load()
	switch {
	case s == nil && c.installed() < 3:
		return volumes.Origin{}, errors.New("the VolumeSnapshot CRDs are not installed; run `muster volume snapshot-api`")
	case s == nil:
		return volumes.Origin{}, errors.New("the snapshot controller is starting")
	}
	snapshot, ok := s.snapshots.Get(namespace, name)
	if !ok {
		return volumes.Origin{}, fmt.Errorf("VolumeSnapshot %q not found", name)
	}
	content, _ := s.contents.Get("", contentName(snapshot))
	return originOf(snapshot, content)
}
