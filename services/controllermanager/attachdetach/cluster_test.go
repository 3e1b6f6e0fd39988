package attachdetach_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/attachdetach"
)

const (
	driver = "disk.example.com"
	dataID = "kubernetes.io/csi/disk.example.com^data"
)

// cluster is a fake cluster in which the test plays the agents and the attacher.
type cluster struct {
	testing.TB
	ctx    context.Context
	client *sdk.Client
	mu     sync.Mutex
	events []string
}

func newCluster(t testing.TB, nodes ...string) *cluster {
	c := &cluster{TB: t, ctx: t.Context(), client: sdktest.New(t).Client(t)}
	for _, name := range nodes {
		c.must(sdk.Create(c.ctx, c.client, &corev1.Node{
			Name: name, Annotations: map[string]string{"volumes.kubernetes.io/controller-managed-attach-detach": "true"}}))
	}
	return c
}

func inCluster(t *testing.T, test func(*cluster)) {
	randtest.Bubble(t, func(t *testing.T) { test(newCluster(t, "a", "b")) })
}

func (c *cluster) must(_ any, err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) Event(obj sdk.Object, _, reason, format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, obj.GetName()+" "+reason+" "+fmt.Sprintf(format, args...))
}

// expectEvents compares and clears the events.
func (c *cluster) expectEvents(want ...string) {
	c.Helper()
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.events, want) {
		c.Errorf("events:\n%s\nwant:\n%s", strings.Join(c.events, "\n"), strings.Join(want, "\n"))
	}
	c.events = nil
}

// run runs a controller until the test ends.
func (c *cluster) run() {
	caches := controller.NewCaches(controller.CachesConfig{Client: c.client})
	runner, err := controller.NewRunner(controller.RunnerConfig{Caches: caches, Controllers: []controller.Controller{attachdetach.New(c.client, caches, c)}})
	c.must(nil, err)
	var running sync.WaitGroup
	running.Go(func() { _ = caches.Run(c.ctx) })
	running.Go(func() { _ = runner.Run(c.ctx) })
	c.Cleanup(running.Wait)
}

// frozen returns a controller whose caches stay as they are now, like those of a former leader.
func (c *cluster) frozen() func(node string) {
	caches := controller.NewCaches(controller.CachesConfig{Client: c.client})
	stale := attachdetach.New(c.client, caches, c)
	ctx, cancel := context.WithCancel(c.ctx)
	go func() { _ = caches.WaitSynced(ctx); cancel() }()
	c.must(nil, caches.Run(ctx))
	return func(node string) { c.must(stale.Reconcile(c.ctx, controller.Request{Name: node})) }
}

// volume creates a bound PVC and its PersistentVolume.
func (c *cluster) volume(name, driver, handle string, mode corev1.PersistentVolumeAccessMode) {
	claim, err := sdk.Create(c.ctx, c.client, &corev1.PersistentVolumeClaim{Namespace: "ns", Name: name})
	c.must(nil, err)
	claim, pv := volumebinding.Bind(claim, &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{
		AccessModes:            []corev1.PersistentVolumeAccessMode{mode},
		PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: driver, VolumeHandle: handle}}}})
	claim.ResourceVersion = ""
	c.must(new(sdk.Transaction).Create(pv).Update(claim).UpdateStatus(claim).Commit(c.ctx, c.client))
}

func (c *cluster) pod(name, node, claim string) {
	c.podWith(name, node, corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}})
}

func (c *cluster) podWith(name, node string, source corev1.VolumeSource) {
	c.must(sdk.Create(c.ctx, c.client, &corev1.Pod{Namespace: "ns", Name: name,
		Spec: corev1.PodSpec{NodeName: node, Volumes: []corev1.Volume{{Name: "v", VolumeSource: source}}}}))
}

func (c *cluster) removePod(name string) {
	c.must(nil, sdk.Delete[*corev1.Pod](c.ctx, c.client, "ns", name, sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
}

func list[T sdk.Object](c *cluster) []T {
	page, err := sdk.List[T](c.ctx, c.client, sdk.ListOptions{})
	c.must(nil, err)
	return page.Items
}

func (c *cluster) node(name string) *corev1.Node {
	synctest.Wait()
	node, err := sdk.Get[*corev1.Node](c.ctx, c.client, "", name)
	c.must(nil, err)
	return node
}

func (c *cluster) editNode(name string, edit func(*corev1.Node)) {
	node := c.node(name)
	edit(node)
	node.ResourceVersion = ""
	c.must(new(sdk.Transaction).Update(node).UpdateStatus(node).Commit(c.ctx, c.client))
}

func (c *cluster) use(node string, ids ...corev1.UniqueVolumeName) {
	c.editNode(node, func(n *corev1.Node) { n.Status.VolumesInUse = ids })
}

// respond completes all attach and detach operations, with the status.
func (c *cluster) respond(status storagev1.VolumeAttachmentStatus) {
	synctest.Wait()
	for _, a := range list[*storagev1.VolumeAttachment](c) {
		a.ResourceVersion, a.Status, a.Finalizers = "", status, []string{"attacher"}
		if a.DeletionTimestamp != nil {
			a.Finalizers = nil
		}
		c.must(new(sdk.Transaction).UpdateStatus(a).Update(a).Commit(c.ctx, c.client))
	}
}

func (c *cluster) succeed() { c.respond(storagev1.VolumeAttachmentStatus{Attached: true}) }

// expect compares the nodes of the VolumeAttachments. A minus marks a detach in progress.
func (c *cluster) expect(want string) {
	c.Helper()
	synctest.Wait()
	var nodes []string
	for _, a := range list[*storagev1.VolumeAttachment](c) {
		if a.DeletionTimestamp != nil {
			a.Spec.NodeName += "-"
		}
		nodes = append(nodes, a.Spec.NodeName)
	}
	slices.Sort(nodes)
	if strings.Join(nodes, " ") != want {
		c.Fatalf("attachments on %q, want %q", nodes, want)
	}
}

// mounted runs a controller, and has the pod "old" use the volume on node a.
func (c *cluster) mounted() {
	c.run()
	c.volume("data", driver, "data", corev1.ReadWriteOnce)
	c.pod("old", "a", "data")
	c.succeed()
	c.use("a", dataID)
	c.expectEvents(`old SuccessfulAttachVolume AttachVolume.Attach succeeded for volume "data"`)
}
