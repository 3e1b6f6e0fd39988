package setrollout_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/daemonset"
	"github.com/musterhq/muster/services/controllermanager/statefulset"
)

const tick = 5 * time.Second

// cluster runs both controllers for one set in virtual time, and plays the nodes one pod at a time. Pods with an
// image "unready…" never become ready, and those with "crash…" crash after 10 seconds.
type cluster struct {
	t      *testing.T
	server *sdktest.Cluster
	client *sdk.Client
	set    workload
	stop   func()
	// pods is the latest snapshot. changed, if set, is called with the previous snapshot after each change.
	pods    []*corev1.Pod
	changed func(before []*corev1.Pod)

	mu     sync.Mutex
	events []string
}

func inCluster(t *testing.T, set workload, test func(c *cluster)) {
	randtest.Bubble(t, func(t *testing.T) {
		c := &cluster{t: t, server: sdktest.New(t), set: set}
		c.client = c.server.Client(t)
		c.start()
		defer func() { c.stop() }()
		if set.daemon {
			c.scale(set.size)
		}
		c.apply(set.image)
		c.run(20 * time.Second)
		test(c)
	})
}

// Event implements podcontrol.Recorder.
func (c *cluster) Event(_ sdk.Object, _, reason, format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, reason+": "+fmt.Sprintf(format, args...))
}

func (c *cluster) recorded(prefix string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.events), func(e string) bool { return !strings.HasPrefix(e, prefix) })
}

// start runs the controllers with empty caches, like a new leader.
func (c *cluster) start() {
	caches := controller.NewCaches(controller.CachesConfig{Client: c.client, TrackMutations: true})
	runner := must(controller.NewRunner(controller.RunnerConfig{Caches: caches, Workers: 1,
		Controllers: []controller.Controller{daemonset.New(c.client, caches, c), statefulset.New(c.client, caches, c)}}))
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = caches.Run(ctx) })
	running.Go(func() { _ = runner.Run(ctx) })
	c.stop = func() {
		cancel()
		running.Wait()
		if modified := caches.CheckUnmodified(); len(modified) > 0 {
			c.t.Errorf("cached objects were modified: %v", modified)
		}
	}
	c.settle()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func list[T sdk.Object](c *cluster) []T {
	return must(sdk.List[T](c.t.Context(), c.client, sdk.ListOptions{})).Items
}

// settle lets the controllers react, including their first retries.
func (c *cluster) settle() {
	synctest.Sleep(20 * time.Millisecond)
	before := c.pods
	c.pods = list[*corev1.Pod](c)
	slices.SortFunc(c.pods, func(a, b *corev1.Pod) int { return strings.Compare(slot(a)+image(a), slot(b)+image(b)) })
	if c.changed != nil {
		c.changed(before)
	}
}

func (c *cluster) run(d time.Duration) {
	for range d / tick {
		for c.step() {
		}
		time.Sleep(tick)
		c.settle()
	}
}

// step changes the first pod that is due for a change, and reports whether there was one.
func (c *cluster) step() bool { return slices.ContainsFunc(c.pods, c.advance) }

func (c *cluster) advance(pod *corev1.Pod) bool {
	ctx, pod := c.t.Context(), pod.DeepCopy()
	var err error
	switch {
	case pod.DeletionTimestamp != nil:
		err = sdk.Delete[*corev1.Pod](ctx, c.client, pod.Namespace, pod.Name, sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))})
	case pod.Spec.NodeName == "":
		_, err = c.client.Transact(ctx, sdk.BindOp(pod, "n"+slot(pod)))
	case pod.Status.Phase != corev1.PodRunning:
		_, err = sdk.UpdateStatus(ctx, c.client, running(pod, !strings.HasPrefix(image(pod), "unready") && c.set.down != slot(pod), 0))
	case strings.HasPrefix(image(pod), "crash") && ready(pod) && time.Since(pod.CreationTimestamp.Time) >= 10*time.Second:
		_, err = sdk.UpdateStatus(ctx, c.client, running(pod, false, 2))
	default:
		return false
	}
	if err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
		c.t.Fatal(err)
	}
	c.settle()
	return true
}

func running(pod *corev1.Pod, ready bool, restarts int32) *corev1.Pod {
	status := map[bool]corev1.ConditionStatus{true: corev1.ConditionTrue, false: corev1.ConditionFalse}[ready]
	container := corev1.ContainerStatus{Name: "c", Ready: ready, RestartCount: restarts}
	if restarts > 0 {
		container.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, FinishedAt: metav1.Now()}
	}
	pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{container},
		Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: status, LastTransitionTime: metav1.Now()}}}
	return pod
}

func ready(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodRunning && pod.Status.Conditions[0].Status == corev1.ConditionTrue
}

func image(pod *corev1.Pod) string { return pod.Spec.Containers[0].Image }

// slot returns the pod's ordinal, or the number of its node.
func slot(pod *corev1.Pod) string {
	if a := pod.Spec.Affinity; a != nil {
		return a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchFields[0].Values[0][1:]
	}
	return pod.Labels[appsv1.PodIndexLabel]
}

// evict deletes the pods of a slot.
func (c *cluster) evict(n int) {
	for _, pod := range c.pods {
		if slot(pod) == fmt.Sprint(n) {
			if err := sdk.Delete[*corev1.Pod](c.t.Context(), c.client, pod.Namespace, pod.Name, sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))}); err != nil && !apierrors.IsNotFound(err) {
				c.t.Fatal(err)
			}
		}
	}
	c.settle()
}

// state returns the latest revision's name and state.
func (c *cluster) state() (string, *rollout.State) {
	latest := slices.MaxFunc(list[*appsv1.ControllerRevision](c), func(a, b *appsv1.ControllerRevision) int { return int(a.Revision - b.Revision) })
	return latest.Name, rollout.StateOf(latest)
}

func (c *cluster) request(action rollout.Action) {
	name, state := c.state()
	c.set.annotations[rollout.RequestAnnotation] = rollout.Request{Action: action, Position: state.Position(name)}.String()
	c.apply(c.set.image)
}

// String lists the images by slot. "?" marks an unready pod.
func (c *cluster) String() string {
	var images []string
	for _, pod := range c.pods {
		images = append(images, image(pod)+map[bool]string{false: "?"}[ready(pod)])
	}
	return strings.Join(images, " ")
}

// expect checks the phase, the pods unless they are "", and what kubectl and Helm conclude.
func (c *cluster) expect(phase rollout.Phase, pods string, seen outcome) {
	c.t.Helper()
	_, state := c.state()
	otherPods := pods != "" && c.String() != pods
	if state.Phase != phase || otherPods || c.outcome() != seen {
		c.t.Fatalf("pods %q, clients see %q, state %s\nwant pods %q, %q, %s", c, c.outcome(), state, pods, seen, phase)
	}
}
