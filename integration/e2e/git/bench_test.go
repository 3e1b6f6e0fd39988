//go:build long

package git_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/testing/poll"
)

// benchWeb responds with its version. As process 1, httpd ignores SIGTERM, and so serves during its grace period.
const benchWeb = `apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  replicas: %[2]d
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
      - name: web
        image: busybox:latest
        command: [sh, -ec, "mkdir /www; echo %[3]d >/www/index.html; exec httpd -f -p 8000 -h /www"]
        readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: %[1]s}
spec: {type: %[4]s, selector: {app: %[1]s}, ports: [{port: 8000}]}
`

func benchSource(b *testing.B, name string) *source {
	s := newSource(b, sharedCluster(b), name)
	b.Cleanup(func() {
		s.muster("git", "remove", name, "--yes")
		s.kubectl("delete", "namespace", name)
	})
	return s
}

// BenchmarkSyncToServing measures from the start of `muster git sync` to the new version's first response, and to the
// old version's last response.
func BenchmarkSyncToServing(b *testing.B) {
	s := benchSource(b, "bench-serving")
	s.repository.Commit("first", files{"web.yaml": fmt.Sprintf(benchWeb, "web", 2, 0, "NodePort")})
	s.add("--interval", "1h")
	url := "http://" + s.field("pods", ".items[0].status.hostIP") + ":" + s.field("service/web", ".spec.ports[0].nodePort")
	poll.True(b, "the first version responds", func() bool { return benchGet(url) == "0" })
	var first, last []float64
	var requests, failed int
	for version := 1; b.Loop(); version++ {
		s.repository.Commit("change", files{"web.yaml": fmt.Sprintf(benchWeb, "web", 2, version, "NodePort")})
		responses := map[string][]float64{}
		began := time.Now()
		stop := benchRepeat(b, 20*time.Millisecond, func() {
			body := benchGet(url)
			responses[body] = append(responses[body], time.Since(began).Seconds())
			requests++
		})
		s.sync()
		stop()
		failed += len(responses[""])
		first = append(first, slices.Min(responses[fmt.Sprint(version)]))
		last = append(last, slices.Max(responses[fmt.Sprint(version-1)]))
	}
	slices.Sort(first)
	slices.Sort(last)
	b.ReportMetric(first[len(first)/2], "s-first-new")
	b.ReportMetric(last[len(last)/2], "s-last-old")
	b.ReportMetric(slices.Max(last), "s-last-old-max")
	b.ReportMetric(float64(requests), "requests")
	b.ReportMetric(float64(failed), "failed")
}

// benchGet uses a new connection, and returns "" after a failure.
func benchGet(url string) string {
	client := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return ""
	}
	return strings.TrimSpace(string(body))
}

func benchRepeat(b *testing.B, pause time.Duration, do func()) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for wait.Sleep(ctx, pause) {
			do()
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// BenchmarkIdleSource measures whole heartbeat intervals, with the default polling.
func BenchmarkIdleSource(b *testing.B) {
	s := benchSource(b, "bench-idle")
	s.repository.Commit("first", files{"compose.yaml": composeFile("web")})
	s.add()
	before := benchUsageOf(s.name)
	for b.Loop() {
		time.Sleep(gitstatus.HeartbeatInterval)
	}
	after := benchUsageOf(s.name)
	b.ReportMetric(1000*(after.seconds-before.seconds)/b.Elapsed().Minutes(), "CPU-ms/min")
	b.ReportMetric(after.mebibytes, "MiB")
}

// BenchmarkTargets measures the runner alone, so its workloads have no pods. Run it with -benchtime 1x.
func BenchmarkTargets(b *testing.B) {
	for _, kind := range []gitstatus.Kind{gitstatus.Manifests, gitstatus.Kustomize, gitstatus.Compose} {
		for _, count := range []int{100, 1000} {
			b.Run(fmt.Sprintf("%s/%d", kind, count), func(b *testing.B) { benchTargets(b, kind, count) })
		}
	}
}

func benchTargets(b *testing.B, kind gitstatus.Kind, count int) {
	s := newSource(b, harness.NewCluster(b, 1, 1), "bench-targets")
	harness.Must(b, s.cluster.LoadImages(b.Context()))
	s.repository.Commit("first", benchTarget(kind, 0, 0))
	s.add("--path", "apps/*", "--interval", "1h", "--cluster-admin")
	for i := range count {
		s.repository.Write(benchTarget(kind, i, 1))
	}
	s.repository.Commit("all", nil)
	benchSync(b, s, "all")
	s.repository.Commit("one", benchTarget(kind, count/2, 2))
	benchSync(b, s, "one")
	b.ReportMetric(0, "ns/op")
}

func benchTarget(kind gitstatus.Kind, index, version int) files {
	name := fmt.Sprint("app", index)
	dir := "apps/" + name + "/"
	if kind == gitstatus.Compose {
		return files{dir + "compose.yaml": composeFile(name, "scale: 0", fmt.Sprintf("environment: [VERSION=%d]", version))}
	}
	target := files{dir + "app.yaml": fmt.Sprintf(benchWeb, name, 0, version, "ClusterIP") + configMap(name, "value")}
	if kind == gitstatus.Kustomize {
		target[dir+"kustomization.yaml"] = "resources: [app.yaml]\nnamePrefix: prod-\n"
	}
	return target
}

func benchSync(b *testing.B, s *source, label string) {
	before := benchUsageOf(s.name)
	peak := before.mebibytes
	stop := benchRepeat(b, 50*time.Millisecond, func() { peak = max(peak, benchUsageOf(s.name).mebibytes) })
	began := time.Now()
	s.sync("--timeout", "20m")
	b.ReportMetric(time.Since(began).Seconds(), label+"-s")
	stop()
	b.ReportMetric(benchUsageOf(s.name).seconds-before.seconds, label+"-CPU-s")
	b.ReportMetric(peak, label+"-peak-MiB")
}
