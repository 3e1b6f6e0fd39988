package replacement_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/replacement"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

const (
	namespace = "shop"
	cordon    = "node(s) were unschedulable"
	pressure  = "node(s) had untolerated taint {node.kubernetes.io/disk-pressure: }"
)

// node has 1Gi of free memory. Its port 80 is in use.
type node struct {
	// fault is the scheduler's reason to skip the node.
	fault string
	// isPermissive is true if the node has all devices, and allows all sysctls.
	isPermissive bool
}

// scenario updates the Deployment db, whose working pod has 1Gi on the node n1.
type scenario struct {
	*testing.T
	fake  *sdktest.Cluster
	api   *sdk.Client
	nodes map[string]*node
	next  *appsv1.Deployment
	pod   *corev1.PodSpec
	old   *corev1.Pod
	plan  replacement.Plan
}

func memory(amount string) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(amount)}
}

func workingPod(name string) *corev1.Pod {
	pod := &corev1.Pod{Namespace: namespace, Name: name}
	pod.Spec.NodeName = "n1"
	pod.Spec.Containers = []corev1.Container{{Name: "main", Image: "db", Resources: corev1.ResourceRequirements{Requests: memory("1Gi")}}}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	return pod
}

func newScenario(t *testing.T) *scenario {
	s := &scenario{T: t, fake: sdktest.New(t), nodes: map[string]*node{"n1": {}, "n2": {}}, old: workingPod("db-1")}
	s.api = s.fake.Client(t)
	s.next = &appsv1.Deployment{Name: "db"}
	s.pod = &s.next.Spec.Template.Spec
	s.pod.Containers = s.old.DeepCopy().Spec.Containers
	s.plan.Updates = []replacement.Update{{Subject: "db", Next: prune.Of(s.next), Old: []*corev1.Pod{s.old}, StopsFirst: true}}
	return s
}

func (s *scenario) create(o sdk.Object) {
	if _, err := s.api.Transact(s.Context(), sdk.CreateOp(o)); err != nil {
		s.Fatal(err)
	}
}

func (s *scenario) request(amount string) { s.pod.Containers[0].Resources.Requests = memory(amount) }

func (s *scenario) addSysctl() {
	s.pod.SecurityContext = &corev1.PodSecurityContext{Sysctls: []corev1.Sysctl{{Name: "kernel.msgmax", Value: "1"}}}
}

// mountLocalVolume adds a PVC whose PersistentVolume cannot be read, as for a tenant.
func (s *scenario) mountLocalVolume(class string) {
	claim := &corev1.PersistentVolumeClaim{Namespace: namespace, Name: "data"}
	claim.Annotations = map[string]string{volumebinding.AnnotationProvisioner: volumebinding.LocalProvisioner}
	claim.Spec = corev1.PersistentVolumeClaimSpec{VolumeName: "hidden", StorageClassName: &class}
	s.create(claim)
	source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}
	s.pod.Volumes = []corev1.Volume{{Name: "data", VolumeSource: source}}
	s.old.Spec.Volumes = s.pod.Volumes
}

// limitMemory adds a quota of which the old pod uses all.
func (s *scenario) limitMemory() {
	q := &corev1.ResourceQuota{Namespace: namespace, Name: "team"}
	q.Spec.Hard = memory("1Gi")
	q, err := sdk.Create(s.Context(), s.api, q)
	if err == nil {
		q.Status.Used = memory("1Gi")
		_, err = sdk.UpdateStatus(s.Context(), s.api, q)
	}
	if err != nil {
		s.Fatal(err)
	}
}

func (s *scenario) forbidPods(reason string) {
	s.fake.Fail(func(method string, _ any) error {
		if strings.HasSuffix(method, "/List") {
			return nil
		}
		return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("pods"), "db", errors.New(reason)))
	})
}

// reasonToSkip plays the scheduler.
func (s *scenario) reasonToSkip(pod *corev1.Pod, name string) string {
	labelled := &corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}
	matches, _ := nodeaffinity.GetRequiredNodeAffinity(pod).Match(labelled)
	c := pod.Spec.Containers[0]
	switch {
	case s.nodes[name].fault != "":
		return s.nodes[name].fault
	case !matches:
		return "node(s) didn't match Pod's node affinity/selector"
	case slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.HostPort == 80 }):
		return "node(s) didn't have free ports for the requested pod ports"
	case c.Resources.Requests.Memory().Cmp(resource.MustParse("1Gi")) > 0:
		return "Insufficient memory"
	}
	return ""
}

// place plays the scheduler and the nodes.
func (s *scenario) place(ctx context.Context, pod *corev1.Pod) {
	var reasons []string
	for _, name := range []string{"n1", "n2"} {
		reason := s.reasonToSkip(pod, name)
		if reason == "" {
			pod.Spec.NodeName = name
			if pod, err := sdk.Update(ctx, s.api, pod); err == nil {
				pod.Status = s.nodes[name].statusOf(pod)
				_, _ = sdk.UpdateStatus(ctx, s.api, pod)
			}
			return
		}
		reasons = slices.Compact(append(reasons, "1 "+reason))
	}
	message := "0/2 nodes are available: " + strings.Join(reasons, ", ") + "."
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: message}}
	_, _ = sdk.UpdateStatus(ctx, s.api, pod)
}

func (n *node) statusOf(pod *corev1.Pod) corev1.PodStatus {
	waiting := &corev1.ContainerStateWaiting{Reason: imagevolume.ReasonInspected}
	switch {
	case n.isPermissive:
	case len(pod.Spec.SecurityContext.Sysctls) > 0 && pod.Annotations[dockercompat.ContainerOptions] != "":
	case len(pod.Spec.SecurityContext.Sysctls) > 0:
		return corev1.PodStatus{Phase: corev1.PodFailed, Reason: "SysctlForbidden", Message: "forbidden sysctl"}
	case pod.Annotations[dockercompat.ContainerOptions] != "":
		waiting = &corev1.ContainerStateWaiting{Reason: "CreateContainerConfigError", Message: "no device at /dev/stick"}
	}
	return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: waiting}}}}
}

func (s *scenario) pods(ctx context.Context) []*corev1.Pod {
	page, err := sdk.List[*corev1.Pod](ctx, s.api, sdk.ListOptions{Namespace: namespace})
	if err != nil {
		return nil
	}
	return page.Items
}

func (s *scenario) check() error {
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		for wait.Sleep(ctx, 70*time.Millisecond) {
			for _, pod := range s.pods(ctx) {
				if pod.Spec.NodeName == "" {
					s.place(ctx, pod)
				}
			}
		}
	})
	return s.plan.Check(ctx, s.api)
}

// scenarios have a part of the expected error, or "" if the update may continue.
var scenarios = map[string]struct {
	change func(*scenario)
	want   string
}{
	"nothing is wrong":     {func(*scenario) {}, ""},
	"another node is left": {func(s *scenario) { s.nodes["n1"].fault = pressure }, ""},
	"the volume's node has disk pressure": {func(s *scenario) {
		s.nodes["n1"].fault = pressure
		s.mountLocalVolume("local")
	}, "free disk space"},
	"the volume's node is cordoned": {func(s *scenario) {
		s.nodes["n1"].fault = cordon
		s.mountLocalVolume("local")
	}, "kubectl uncordon"},
	"the volume may leave a cordoned node": {func(s *scenario) {
		s.nodes["n1"].fault = cordon
		s.mountLocalVolume("moving")
	}, ""},
	"no node allows a sysctl": {(*scenario).addSysctl, "rejects it: forbidden sysctl"},
	"another node allows a sysctl": {func(s *scenario) {
		s.addSysctl()
		s.nodes["n2"].isPermissive = true
	}, ""},
	"container options allow a sysctl": {func(s *scenario) {
		s.addSysctl()
		s.next.Spec.Template.Annotations = map[string]string{dockercompat.ContainerOptions: "{}"}
	}, ""},
	"the service is down": {func(s *scenario) {
		s.addSysctl()
		s.old.Status.Conditions = nil
	}, ""},
	"the update starts first": {func(s *scenario) {
		s.addSysctl()
		s.plan.Updates[0].StopsFirst = false
	}, ""},
	"the update starts no pod": {func(s *scenario) {
		s.addSysctl()
		s.next.Spec.Replicas = new(int32(0))
	}, ""},
	"a device is missing": {func(s *scenario) {
		s.next.Spec.Template.Annotations = map[string]string{dockercompat.ContainerOptions: `{"main":{"devices":[{"hostPath":"/dev/stick"}]}}`}
	}, "no device at /dev/stick"},
	"the old pod frees enough memory": {func(s *scenario) { s.request("2Gi") }, ""},
	"the requests do not fit":         {func(s *scenario) { s.request("3Gi") }, "lower the pod's requests"},
	"a removal frees enough memory": {func(s *scenario) {
		s.request("3Gi")
		s.plan.Updates = append(s.plan.Updates, replacement.Update{Old: []*corev1.Pod{workingPod("cache")}})
	}, ""},
	"a new host port is in use": {func(s *scenario) {
		s.pod.Containers[0].Ports = []corev1.ContainerPort{{HostPort: 80}}
	}, "another host port"},
	"the old pod has the host port": {func(s *scenario) {
		s.pod.Containers[0].Ports = []corev1.ContainerPort{{HostPort: 80}}
		s.old.Spec.Containers[0].Ports = s.pod.Containers[0].Ports
	}, ""},
	"no node matches": {func(s *scenario) { s.pod.NodeSelector = map[string]string{"off": "true"} }, "correct the pod's placement"},
	"a DaemonSet is turned off": {func(s *scenario) {
		s.pod.NodeSelector = map[string]string{"off": "true"}
		s.plan.Updates[0].Next = prune.Of(&appsv1.DaemonSet{Spec: appsv1.DaemonSetSpec{Template: s.next.Spec.Template}})
	}, ""},
	"the old pod frees enough quota": {(*scenario).limitMemory, ""},
	"a quota is exceeded": {func(s *scenario) {
		s.limitMemory()
		s.request("2Gi")
	}, "would use 2Gi of memory, and the ResourceQuota team allows 1Gi"},
	"the deployment changes the quota": {func(s *scenario) {
		s.limitMemory()
		s.request("2Gi")
		s.plan.ChangesAdmission = true
	}, ""},
	"a quota demands limits":       {func(s *scenario) { s.forbidPods("failed quota: team: must specify limits.cpu") }, "set the requests and limits"},
	"the user may not create pods": {func(s *scenario) { s.forbidPods("no permission") }, ""},
}

func TestCheck(t *testing.T) {
	for name, test := range scenarios {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScenario(t)
				test.change(s)
				start := time.Now()
				err := s.check()
				if (err == nil) != (test.want == "") || (err != nil && !strings.Contains(err.Error(), test.want)) {
					t.Errorf("got %v, want %q", err, test.want)
				}
				if left := s.pods(t.Context()); len(left) > 0 || time.Since(start) > time.Second {
					t.Errorf("%d probes are left after %v", len(left), time.Since(start))
				}
			})
		})
	}
}

func TestStopsFirst(t *testing.T) {
	rolling := func(replicas int32) *appsv1.Deployment {
		quarter := new(intstr.FromString("25%"))
		strategy := appsv1.DeploymentStrategy{RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: quarter, MaxUnavailable: quarter}}
		return &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Replicas: &replicas, Strategy: strategy}}
	}
	recreate := appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}
	onDelete := appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}
	for name, test := range map[string]struct {
		workload metav1.Object
		want     bool
	}{
		"three rolling replicas": {rolling(3), false},
		"four rolling replicas":  {rolling(4), true},
		"Recreate":               {&appsv1.Deployment{Spec: appsv1.DeploymentSpec{Strategy: recreate}}, true},
		"paused":                 {&appsv1.Deployment{Spec: appsv1.DeploymentSpec{Strategy: recreate, Paused: true}}, false},
		"a StatefulSet":          {&appsv1.StatefulSet{}, true},
		"OnDelete":               {&appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{UpdateStrategy: onDelete}}, false},
	} {
		if got := replacement.StopsFirst(test.workload); got != test.want {
			t.Errorf("%s: stops first = %t, want %t", name, got, test.want)
		}
	}
}
