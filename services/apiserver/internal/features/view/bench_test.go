package view_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/view"
)

const typicalPod = `
metadata:
  creationTimestamp: "2026-01-01T00:00:00Z"
  uid: 0b8a9d3e-5f0c-4c7e-9a51-6d2f1e3c4b5a
  annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9090"}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-5d9c7b8f6d, uid: 1b8a9d3e-5f0c-4c7e-9a51-6d2f1e3c4b5a, controller: true}]
spec:
  containers:
  - name: web
    image: registry.example/shop/web:1.2.3
    env: [{name: DATABASE, value: postgres.shop}, {name: LOG_LEVEL, value: info}, {name: PORT, value: "8080"}]
    ports: [{containerPort: 8080}]
    readinessProbe: {httpGet: {path: /healthz, port: 8080}}
    resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 256Mi}}
    volumeMounts: [{name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount}]
  tolerations: [{key: node.kubernetes.io/not-ready, operator: Exists}, {key: node.kubernetes.io/unreachable, operator: Exists}]
  volumes: [{name: token, projected: {sources: [{serviceAccountToken: {path: token}}, {configMap: {name: kube-root-ca.crt}}]}}]
status:
  phase: Running
  podIPs: [{ip: 10.244.1.2}]
  conditions: [{type: PodReadyToStartContainers, status: "True"}, {type: Initialized, status: "True"}, {type: Ready, status: "True"},
    {type: ContainersReady, status: "True"}, {type: PodScheduled, status: "True"}]
  containerStatuses:
  - {name: web, ready: true, started: true, image: "registry.example/shop/web:1.2.3", state: {running: {startedAt: "2026-01-01T00:00:00Z"}}}
`

// bySize runs a benchmark on clusters with 100 namespaces and 100 pods a node. A tenth of the pods have
// restarted. change moves and restarts a random pod.
func bySize(b *testing.B, run func(b *testing.B, c *cluster, change func())) {
	for _, size := range []int{20_000, 200_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			c, pod, random := newCluster(b), &corev1.Pod{}, rand.New(rand.NewPCG(1, 2))
			if err := yaml.Unmarshal([]byte(typicalPod), pod); err != nil {
				b.Fatal(err)
			}
			pod.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "agent", FieldsV1: metav1.NewFieldsV1(strings.Repeat(`{"f:status":{}}`, 150))}}
			put := func(i int, restarts int32) {
				pod.Labels = map[string]string{"app": fmt.Sprint("web-", i/10), "pod-template-hash": "5d9c7b8f6d"}
				pod.Spec.NodeName = fmt.Sprint("node-", random.IntN(size/100))
				pod.Status.ContainerStatuses[0].RestartCount = restarts
				c.putObject("pods", fmt.Sprintf("team-%d/web-%d-5d9c7b8f6d-%d", i/10%100, i/10, i%10), pod)
			}
			for i := range size {
				put(i, max(0, random.Int32N(1000)-900))
			}
			run(b, c, func() { put(random.IntN(size), random.Int32N(100)) })
		})
	}
}

func (c *cluster) restart() {
	c.Service = view.New(view.Config{Objects: c.objects, Store: c.replica.Store(), Authorizer: c.objects.Authorizer()})
}

func BenchmarkFirstResponse(b *testing.B) {
	bySize(b, func(b *testing.B, c *cluster, _ func()) {
		first := func(request *viewv1.WatchTableRequest) {
			request.Resource, request.Limit = "pods", 120
			table := c.table("admin", request)
			<-table.responses
			table.cancel()
		}
		measure := func(name string, cold bool, call func()) {
			b.Run(name, func(b *testing.B) {
				c.restart()
				if !cold {
					call()
				}
				runtime.GC()
				before := cpuTime(b)
				for b.Loop() {
					if cold {
						c.restart()
					}
					call()
				}
				b.ReportMetric((cpuTime(b)-before).Seconds()*1000/float64(b.N), "CPU-ms/op")
			})
		}
		measure("cold", true, func() { first(&viewv1.WatchTableRequest{}) })
		measure("cold filter", true, func() { first(&viewv1.WatchTableRequest{Filter: "node-7"}) })
		measure("warm", false, func() { first(&viewv1.WatchTableRequest{}) })
		measure("warm filter", false, func() { first(&viewv1.WatchTableRequest{Filter: "node-7"}) })
		measure("warm sort", false, func() { first(&viewv1.WatchTableRequest{Sort: "Restarts", Offset: 10_000}) })
		measure("search", true, func() {
			if _, err := c.Search(c.as("admin"), &viewv1.SearchRequest{Text: "web-77"}); err != nil {
				b.Fatal(err)
			}
		})
	})
}

// BenchmarkChanges measures one stream at 1,000 changes a second, in real time. The CPU time includes the
// writes, which "no viewer" measures alone.
func BenchmarkChanges(b *testing.B) {
	bySize(b, func(b *testing.B, c *cluster, change func()) {
		b.Run("no viewer", func(b *testing.B) { churn(b, change, make(chan *viewv1.WatchTableResponse)) })
		for _, sort := range []string{"namespace", "Restarts"} {
			b.Run("table by "+sort, func(b *testing.B) {
				table := c.table("admin", &viewv1.WatchTableRequest{Resource: "pods", Sort: sort, Offset: 1000, Descending: true, Limit: 120})
				defer table.cancel()
				<-table.responses
				churn(b, change, table.responses)
			})
		}
		b.Run("nodes", func(b *testing.B) {
			nodes := open(c.as("admin"), c.WatchNodes, &viewv1.WatchNodesRequest{})
			defer nodes.cancel()
			<-nodes.responses
			churn(b, change, nodes.responses)
		})
	})
}

// churn makes changes for one second in each iteration.
func churn[T proto.Message](b *testing.B, change func(), responses chan T) {
	runtime.GC()
	ticker, before, size, count := time.NewTicker(20*time.Millisecond), cpuTime(b), 0, 0
	defer ticker.Stop()
	for b.Loop() {
		for i := range 1000 {
			if i%20 == 0 {
				<-ticker.C
			}
			change()
		}
	}
	for ; len(responses) > 0; count++ {
		size += len(protojson.MarshalOptions{EmitDefaultValues: true}.Format(<-responses))
	}
	seconds := b.Elapsed().Seconds()
	b.ReportMetric((cpuTime(b)-before).Seconds()/seconds, "cores")
	b.ReportMetric(float64(size)/1000/seconds, "JSON-KB/s")
	b.ReportMetric(float64(count)/seconds, "responses/s")
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// putProjects stores 2,000 projects of all kinds, each with three Deployments and a route.
func (c *cluster) putProjects(namespaces int) {
	for i := range 2000 {
		namespace, name := fmt.Sprint("team-", i%namespaces), fmt.Sprint("app-", i)
		metadata := inCompose(name)
		switch i % 3 {
		case 1:
			c.putSource(namespace, name, composeTarget(namespace, name, "Deployed"))
		case 2:
			c.putRelease(namespace, name, 1, "deployed", helmRelease)
			metadata = inRelease(namespace, name)
		}
		for _, service := range []string{"-web", "-db", "-worker"} {
			c.putDeployment(namespace+"/"+name+service, metadata, 1, 1)
		}
		c.putRoute(namespace, name+"-web")
	}
}

func BenchmarkProjects(b *testing.B) {
	for _, namespaces := range []int{1, 2000} {
		c := newCluster(b)
		c.putProjects(namespaces)
		list := func(filter string) {
			table := c.table("admin", &viewv1.WatchTableRequest{Resource: "applications", Filter: filter, Limit: 120})
			<-table.responses
			table.cancel()
		}
		measure := func(name string, call func()) {
			b.Run(fmt.Sprintf("%d namespaces/%s", namespaces, name), func(b *testing.B) {
				c.restart()
				call()
				runtime.GC()
				before := cpuTime(b)
				for b.Loop() {
					call()
				}
				b.ReportMetric((cpuTime(b)-before).Seconds()*1000/float64(b.N), "CPU-ms/op")
			})
		}
		measure("cold list", func() {
			c.restart()
			list("")
		})
		measure("list", func() { list("") })
		measure("filter", func() { list("app-77") })
		measure("search", func() { c.searchProjects("admin", "app-77") })
		measure("page", func() {
			page := c.project("admin", "compose", "team-0", "app-0")
			<-page.responses
			page.cancel()
		})
	}
}
