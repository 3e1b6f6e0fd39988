package alerts_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/integration/framework/loopback"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

const (
	podsPerWorkload  = 10
	podsPerNamespace = 200
	podsPerNode      = 100
)

// BenchmarkIdleServer measures an API server that has a receiver and only healthy workloads. Each iteration is a minute
// of real time. The built-in rules run every two minutes, so use an even count, such as -benchtime 2x. There are no
// agents, controllers or routes.
func BenchmarkIdleServer(b *testing.B) {
	for _, pods := range []int{20, 20_000} {
		b.Run(fmt.Sprintf("pods=%d", pods), func(b *testing.B) { measureIdleServer(b, pods) })
	}
}

func measureIdleServer(b *testing.B, pods int) {
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer hook.Close()
	client := loopback.Start(b, func(c *apiserver.Config) {
		c.MetricsHistoryMiB = 256
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if address != hook.Listener.Addr().String() {
				return nil, errors.New("the nodes have no agents")
			}
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}).SDK()
	populate(b, client, pods)
	alerts := alertsv1.NewAlertServiceClient(client.Conn())
	if _, err := alerts.AddReceiver(b.Context(), &alertsv1.AddReceiverRequest{Name: "hook", Url: hook.URL}); err != nil {
		b.Fatal(err)
	}
	time.Sleep(45 * time.Second) // The first searches fill the caches, and the log is compacted.
	runtime.GC()

	before := cpuTime(b)
	for b.Loop() {
		time.Sleep(time.Minute)
	}
	spent := cpuTime(b) - before
	b.ReportMetric(spent.Seconds()*1000/float64(b.N), "CPU-ms/min")
	b.ReportMetric(liveHeapMiB(), "heap-MiB")

	list, err := alerts.List(b.Context(), &alertsv1.ListRequest{})
	if err != nil {
		b.Fatal(err)
	}
	if found := list.GetAlerts(); len(found) > 0 {
		b.Errorf("the cluster is not healthy: it has %d alerts, such as %v", len(found), found[0])
	}
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func liveHeapMiB() float64 {
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return float64(memory.HeapAlloc) / (1 << 20)
}

func populate(b *testing.B, client *sdk.Client, pods int) {
	for first := 0; first < pods; first += podsPerWorkload {
		namespace := fmt.Sprint("team-", first/podsPerNamespace)
		if first%podsPerNamespace == 0 {
			create(b, client, &corev1.Namespace{Name: namespace})
			create(b, client, &corev1.ServiceAccount{Namespace: namespace, Name: "app"})
		}
		node := fmt.Sprint("node-", first/podsPerNode)
		if first%podsPerNode == 0 {
			status := corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}
			create(b, client, &corev1.Node{Name: node, Status: status})
		}
		name := fmt.Sprint("web-", first/podsPerWorkload)
		meta := metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: map[string]string{"app": name}}
		addWorkload(b, client, meta, node, first)
	}
}

func create[T sdk.Object](b *testing.B, client *sdk.Client, object T) T {
	created, err := sdk.Create(b.Context(), client, object)
	if err != nil {
		b.Fatal(err)
	}
	return created
}

// addWorkload creates a Deployment and a Service, with what controllers and agents would add. first numbers its pods.
func addWorkload(b *testing.B, client *sdk.Client, meta metav1.ObjectMeta, node string, first int) {
	const n = podsPerWorkload
	selector := &metav1.LabelSelector{MatchLabels: meta.Labels}
	template := corev1.PodTemplateSpec{Labels: meta.Labels}
	template.Spec.ServiceAccountName = "app"
	template.Spec.Containers = []corev1.Container{{Name: "web", Image: "web:1", Ports: []corev1.ContainerPort{{ContainerPort: 80}}}}

	deployment := &appsv1.Deployment{ObjectMeta: meta}
	deployment.Spec = appsv1.DeploymentSpec{Replicas: ptr.To[int32](n), Selector: selector, Template: template}
	deployment = create(b, client, deployment)
	deployment.Status = appsv1.DeploymentStatus{ObservedGeneration: 1, Replicas: n, UpdatedReplicas: n, ReadyReplicas: n, AvailableReplicas: n}

	set := &appsv1.ReplicaSet{ObjectMeta: ownedBy(meta, deployment, "Deployment")}
	set.Spec = appsv1.ReplicaSetSpec{Replicas: ptr.To[int32](n), Selector: selector, Template: template}
	set = create(b, client, set)
	set.Status = appsv1.ReplicaSetStatus{ObservedGeneration: 1, Replicas: n, ReadyReplicas: n, AvailableReplicas: n}

	service := &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{Selector: meta.Labels, Ports: []corev1.ServicePort{{Port: 80}}}}
	slice := &discoveryv1.EndpointSlice{ObjectMeta: meta, AddressType: discoveryv1.AddressTypeIPv4}
	slice.Labels = map[string]string{discoveryv1.LabelServiceName: meta.Name}
	slice.Ports = []discoveryv1.EndpointPort{{Port: ptr.To[int32](80)}}

	creations := []sdk.Operation{sdk.CreateOp(service)}
	statuses := []sdk.Operation{sdk.UpdateStatusOp(deployment), sdk.UpdateStatusOp(set)}
	for i := first; i < first+n; i++ {
		pod := &corev1.Pod{ObjectMeta: ownedBy(meta, set, "ReplicaSet"), Spec: template.Spec}
		pod.Name = fmt.Sprint(meta.Name, "-", i)
		pod.Spec.NodeName = node
		pod.Status = readyStatus(fmt.Sprintf("10.244.%d.%d", i/podsPerNode, i%podsPerNode+2))
		creations = append(creations, sdk.CreateOp(pod))
		statuses = append(statuses, sdk.UpdateStatusOp(pod))
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{pod.Status.PodIP}})
	}
	creations = append(creations, sdk.CreateOp(slice))
	for _, operations := range [][]sdk.Operation{creations, statuses} {
		if _, err := client.Transact(b.Context(), operations...); err != nil {
			b.Fatal(err)
		}
	}
}

func ownedBy(meta metav1.ObjectMeta, owner metav1.Object, kind string) metav1.ObjectMeta {
	meta.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, appsv1.SchemeGroupVersion.WithKind(kind))}
	return meta
}

func readyStatus(ip string) corev1.PodStatus {
	now := metav1.Now()
	status := corev1.PodStatus{Phase: corev1.PodRunning, PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}}, StartTime: &now}
	for _, condition := range []corev1.PodConditionType{corev1.PodScheduled, corev1.PodInitialized, corev1.ContainersReady, corev1.PodReady} {
		status.Conditions = append(status.Conditions, corev1.PodCondition{Type: condition, Status: corev1.ConditionTrue, LastTransitionTime: now})
	}
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: now}}
	status.ContainerStatuses = []corev1.ContainerStatus{{Name: "web", Image: "web:1", Ready: true, Started: new(true), State: running}}
	return status
}
