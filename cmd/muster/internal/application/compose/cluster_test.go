package compose_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workstation"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

const namespace = "shop"

// cluster is a fake cluster with the controllers and the node that a project needs. A pod's image names its behaviour.
type cluster struct {
	*testing.T
	fake *sdktest.Cluster
	api  *sdk.Client
	dir  string
	// output has the output of the last command.
	output strings.Builder
	// outdated is true while the node cannot read images.
	outdated atomic.Bool
	// published is the digest of every tag, or "" while the registry is down.
	published atomic.Pointer[string]

	mu sync.Mutex
	// events has "+SERVICE" for each pod that was created, and "-SERVICE" for each that has terminated.
	events []string
	born   map[types.UID]time.Time
}

// simulate runs a test in virtual time, without the host's Docker.
func simulate(t *testing.T, test func(*cluster)) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	randtest.Bubble(t, func(t *testing.T) {
		c := &cluster{T: t, fake: sdktest.New(t), dir: dir, born: map[types.UID]time.Time{}}
		c.api = c.fake.Client(t)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			for wait.Sleep(ctx, 250*time.Millisecond) {
				c.reconcile(ctx)
			}
		})
		defer running.Wait()
		defer cancel()
		test(c)
	})
}

func list[T sdk.Object](ctx context.Context, c *cluster) []T {
	page, err := sdk.List[T](ctx, c.api, sdk.ListOptions{Namespace: namespace})
	if err != nil {
		return nil
	}
	return page.Items
}

func names[T sdk.Object](c *cluster) (out []string) {
	for _, o := range list[T](c.Context(), c) {
		out = append(out, o.GetName())
	}
	return out
}

func ownedBy(owner sdk.Object, kind string) []metav1.OwnerReference {
	return []metav1.OwnerReference{*metav1.NewControllerRef(owner, schema.GroupVersionKind{Version: "v1", Kind: kind})}
}

func (c *cluster) reconcile(ctx context.Context) {
	// A pass reads the workloads while the client waits. Its first write can wake the client, whose writes belong to the next pass.
	synctest.Wait()
	deployments := list[*appsv1.Deployment](ctx, c)
	jobs := list[*batchv1.Job](ctx, c)
	pods := c.inspect(ctx, list[*corev1.Pod](ctx, c))
	wanted := map[types.UID]bool{}
	ensure := func(owner sdk.Object, kind string, template corev1.PodTemplateSpec) {
		wanted[owner.GetUID()] = true
		if !slices.ContainsFunc(pods, func(p *corev1.Pod) bool { return metav1.IsControlledBy(p, owner) }) {
			pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
			if image := pod.Spec.Containers[0].Image; image == "runs" || image == "healthy" || image == "serves" {
				pod.Spec.NodeName = "n1"
			}
			pod.Namespace, pod.GenerateName, pod.OwnerReferences = namespace, owner.GetName()+"-", ownedBy(owner, kind)
			if pod, err := sdk.Create(ctx, c.api, pod); err == nil {
				c.born[pod.UID] = time.Now()
				c.record("+", pod)
			}
		}
	}
	collect := func(w sdk.Object) bool {
		if w.GetDeletionTimestamp() != nil {
			w.SetFinalizers(nil)
			_, _ = c.api.Transact(ctx, sdk.UpdateOp(w))
		}
		return w.GetDeletionTimestamp() != nil
	}
	for _, d := range deployments {
		if collect(d) {
			continue
		}
		hash := fmt.Sprint(crc32.ChecksumIEEE([]byte(d.Spec.Template.String())))
		set := &appsv1.ReplicaSet{Spec: appsv1.ReplicaSetSpec{Template: *d.Spec.Template.DeepCopy()}}
		set.Namespace, set.Name, set.OwnerReferences = namespace, d.Name+"-"+hash, ownedBy(d, "Deployment")
		set.Spec.Template.Labels[appsv1.DefaultDeploymentUniqueLabelKey] = hash
		if strings.HasSuffix(d.Spec.Template.Spec.Containers[0].Image, brokenDigest) {
			set.Annotations = map[string]string{rollout.StateAnnotation: (&rollout.State{Phase: rollout.RolledBack}).String()}
		}
		_, _ = sdk.Create(ctx, c.api, set)
		if set, err := sdk.Get[*appsv1.ReplicaSet](ctx, c.api, namespace, set.Name); err == nil && *d.Spec.Replicas > 0 {
			ensure(set, "ReplicaSet", set.Spec.Template)
		}
		wanted[d.UID] = true
		if d.Status.ObservedGeneration != d.Generation {
			d.Status.ObservedGeneration = d.Generation
			_, _ = sdk.UpdateStatus(ctx, c.api, d)
		}
	}
	c.addressIngresses(ctx)
	for _, job := range jobs {
		if !collect(job) && !ptr.Deref(job.Spec.Suspend, false) {
			ensure(job, "Job", job.Spec.Template)
		}
	}
	for _, set := range list[*appsv1.ReplicaSet](ctx, c) {
		if !wanted[set.OwnerReferences[0].UID] {
			_ = sdk.Delete[*appsv1.ReplicaSet](ctx, c.api, namespace, set.Name, sdk.DeleteOptions{})
		}
	}
	for _, pod := range pods {
		if len(pod.OwnerReferences) > 0 && !wanted[pod.OwnerReferences[0].UID] {
			c.record("-", pod)
			_ = sdk.Delete[*corev1.Pod](ctx, c.api, namespace, pod.Name, sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))})
		} else if status := behaviour(pod, time.Since(c.born[pod.UID])); status.String() != pod.Status.String() {
			pod.Status = status
			_, _ = sdk.UpdateStatus(ctx, c.api, pod)
		}
	}
}

// behaviour returns a pod's status at an age. Health checks and tasks take 5 seconds.
func behaviour(pod *corev1.Pod, age time.Duration) corev1.PodStatus {
	status := corev1.PodStatus{Phase: corev1.PodRunning}
	c := corev1.ContainerStatus{Name: pod.Spec.Containers[0].Name, Ready: true}
	c.State.Running = &corev1.ContainerStateRunning{}
	health := func(is corev1.ConditionStatus) {
		c.Ready, status.Conditions = is == "True", []corev1.PodCondition{{Type: dockercompat.Healthy, Status: is, Message: "refused"}}
	}
	waiting := func(reason string) corev1.ContainerState {
		return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
	}
	exited := func(code int32) corev1.ContainerState {
		return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code, ContainerID: pod.Name}}
	}
	switch image, late := pod.Spec.Containers[0].Image, age >= 5*time.Second; {
	case pod.Labels["evicted"] != "":
		status.Phase, c.State = corev1.PodFailed, exited(137)
	case image == "starting", (image == "healthy" || image == "unhealthy") && !late:
		health("Unknown")
	case image == "healthy":
		health("True")
	case image == "unhealthy":
		health("False")
	case image == "flaps": // It exits every 3 seconds, and restarts immediately.
		c.RestartCount = int32(age / (3 * time.Second))
		if c.RestartCount > 0 {
			c.LastTerminationState = exited(2)
		}
	case image == "succeeds" && late, strings.HasPrefix(image, "release") && pod.Spec.RestartPolicy == corev1.RestartPolicyNever && late:
		status.Phase, c.State = corev1.PodSucceeded, exited(0)
	case image == "fails" && late:
		status.Phase, c.State = corev1.PodFailed, exited(3)
	case image == "crashes" && age > 300*time.Millisecond, image == "recovers" && age < 10*time.Second:
		c.State, c.LastTerminationState = waiting("CrashLoopBackOff"), exited(2)
	case image == "tagged":
		c.ImageID = "tagged@sha256:first"
	case image == "serves":
		status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: "True"}}
	case image == "forbidden":
		return corev1.PodStatus{Phase: corev1.PodFailed, Reason: "SysctlForbidden", Message: "forbidden sysctl"}
	case image == "sleeps":
		c.State = waiting(podsleep.WaitingReason)
		status.Conditions = []corev1.PodCondition{{Type: podsleep.Condition, Status: "True"}}
	case image == "missing":
		c.State = waiting("ErrImagePull")
	case image == "huge":
		status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: "False", Message: "Insufficient memory"}}
	}
	c.VolumeMounts = temporaryVolumes(&pod.Spec, &pod.Spec.Containers[0])
	for _, container := range pod.Spec.Containers {
		c.Name = container.Name
		status.ContainerStatuses = append(status.ContainerStatuses, c)
	}
	handleRequests(pod, &status)
	return status
}

// handleRequests stops containers as an agent does. Of the signals, only SIGTERM ends a program.
func handleRequests(pod *corev1.Pod, status *corev1.PodStatus) {
	for i, c := range status.ContainerStatuses {
		request := dockercompat.Requests(pod.Annotations)[c.Name]
		if request.Action == dockercompat.Stop && pod.Labels["stopping"] != "" { // The container has yet to exit.
			return
		}
		if request.Action != dockercompat.Stop && request.Signal != "SIGTERM" && request.Signal != "SIGKILL" {
			continue
		}
		exit := &corev1.ContainerStateTerminated{Reason: dockercompat.ReasonStopped, ExitCode: 143, FinishedAt: pod.CreationTimestamp}
		if ptr.Deref(request.TimeoutSeconds, 1) == 0 {
			exit.ExitCode = 137
		}
		status.ContainerStatuses[i].State = corev1.ContainerState{Terminated: exit}
	}
	handled := corev1.PodCondition{Type: dockercompat.RequestsHandled, Message: dockercompat.RequestsDigest(pod.Annotations)}
	status.Conditions = append(status.Conditions, handled)
}

func (c *cluster) record(sign string, pod *corev1.Pod) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, sign+pod.Labels[translate.LabelService])
}

// takeEvents returns the events since its last call.
func (c *cluster) takeEvents() string {
	time.Sleep(time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	events := strings.Join(c.events, " ")
	c.events = nil
	return events
}

// expect checks the events since its last call.
func (c *cluster) expect(want string) {
	c.Helper()
	if got := c.takeEvents(); got != want {
		c.Errorf("pods: %q, want %q\n%s", got, want, &c.output)
	}
}

func (c *cluster) client() *compose.Client {
	c.output.Reset()
	tail := func(context.Context, string, string, string, bool) []string { return []string{"last words"} }
	return &compose.Client{
		API: c.api, Project: namespace, Namespace: namespace, LastLines: tail,
		Report: report.To(report.Terminal{Out: &c.output, Err: &c.output}), Local: &workstation.Machine{},
		OpenFiles: c.openFiles,
	}
}

func (c *cluster) write(name, content string) string {
	path := filepath.Join(c.dir, name)
	c.must(os.WriteFile(path, []byte(content), 0o755))
	return path
}

func (c *cluster) load(text string) *compose.File {
	c.Helper()
	p, err := project.Load(c.Context(), project.Options{Name: namespace, Files: []string{c.write("compose.yaml", text)}})
	c.must(err)
	plan := func(o translate.Options) (*translate.Plan, error) { return translate.Translate(p, o) }
	return &compose.File{Project: p.Project, Translate: plan}
}

func (c *cluster) up(text string, options compose.UpOptions) error {
	c.Helper()
	options.Wait = true
	return errorOf(c.client().Up(c.Context(), *c.load(text), options))
}

func errorOf(_ compose.Result, err error) error { return err }

func (c *cluster) down(file *compose.File, options compose.DownOptions) {
	c.Helper()
	options.Confirm = func(compose.DownPlan) error { return nil }
	c.must(c.client().Down(c.Context(), file, options))
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatalf("%v\n%s", err, &c.output)
	}
}

func (c *cluster) fails(err error, parts ...string) {
	c.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			c.Errorf("error %v, want %q", err, part)
		}
	}
}

func (c *cluster) equal(got []string, want string) {
	c.Helper()
	if strings.Join(got, " ") != want {
		c.Errorf("got %q, want %q\n%s", got, want, &c.output)
	}
}
