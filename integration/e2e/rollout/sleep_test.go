//go:build long

package rollout_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
)

// ingress routes all hosts to the application, and returns the URL.
func (s sleeper) ingress(t testing.TB) string {
	s.kubectl(t, "", "create", "ingress", "web", "--rule=/*=web:8000")
	s.kubectl(t, "", "wait", "--for=jsonpath={.status.loadBalancer.ingress[0].ip}", "ingress/web", "--timeout=2m")
	return "http://" + s.kubectl(t, "", "get", "ingress", "web", "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}")
}

func requestSleeper(url string) error {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 30 * time.Second}
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err == nil && !strings.HasPrefix(string(body), "I'm web") {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

func TestSleepAndWake(t *testing.T) {
	s, kubectl := newSleeper(t, 1)
	ingress := s.ingress(t)
	s.awaitSleep(t)
	kubectl.Do(t, harness.Step{Args: "logs deployment/web", Want: "listening"})
	kubectl.Do(t, harness.Step{Args: "get pods", Want: `1/1\s+Sleeping\s+0\s`})
	s.firstByte(t)
	s.awaitSleep(t)
	if err := requestSleeper(ingress); err != nil {
		t.Fatal(err)
	}
	s.awaitSleep(t)
	s.MustDev(t, "kill", "node1/agent")
	s.MustDev(t, "start", "node1/agent")
	s.firstByte(t)
	s.awaitSleep(t)
	s.MustDev(t, "pause", "server1")
	s.firstByte(t)
	s.MustDev(t, "resume", "server1")
	kubectl.Do(t, harness.Step{Args: "get pods", Want: `1/1\s+Sleeping\s+0\s`, Poll: true})
	kubectl.Do(t, harness.Step{Args: "logs deployment/web", Want: `(?s)(listening.*){5}`, Poll: true})
	kubectl.Do(t, harness.Step{Args: "delete pods --all", Want: "deleted"})
}

const onlyFriends = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-friends}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress: [{from: [{podSelector: {matchLabels: {run: friend}}}]}]
`

func TestWakeFromAnotherNode(t *testing.T) {
	s, kubectl := newSleeper(t, 2)
	for _, name := range []string{"friend", "stranger"} {
		s.kubectl(t, "", "run", name, "--image=busybox", `--overrides={"spec":{"nodeName":"node2"}}`, "--", "sleep", "3600")
	}
	s.kubectl(t, "", "wait", "--for=condition=Ready", "pod", "--all", "--timeout=2m")
	port := s.kubectl(t, "", "get", "service", "web", "-o", "jsonpath={.spec.ports[0].nodePort}")
	for _, node := range []string{"node1", "node2"} {
		s.awaitSleep(t)
		ip := s.kubectl(t, "", "get", "node", node, "-o", "jsonpath={.status.addresses[0].address}")
		if err := requestSleeper("http://" + net.JoinHostPort(ip, port)); err != nil {
			t.Errorf("NodePort of %s: %v", node, err)
		}
	}
	s.kubectl(t, onlyFriends, "apply", "-f", "-")
	s.awaitSleep(t)
	starts := s.starts(t)
	kubectl.Do(t, harness.Step{Args: "exec stranger -- timeout 2 wget -qO- http://web:8000", Fails: true})
	if s.starts(t) != starts {
		t.Error("a connection that the NetworkPolicy denies woke the pod")
	}
	kubectl.Do(t, harness.Step{Args: "exec friend -- wget -qO- http://web:8000", Want: "I'm web"})
	s.awaitSleep(t)
}

func (s sleeper) starts(t testing.TB) int {
	return strings.Count(s.kubectl(t, "", "logs", "deployment/web"), "listening")
}

// The pauses between bursts sweep across the moment at which the pod falls asleep.
func TestConnectionsRaceWithSleep(t *testing.T) {
	s, kubectl := newSleeper(t, 1)
	ip := s.kubectl(t, "", "get", "pods", "-o", "jsonpath={.items[0].status.podIP}")
	const bursts, size = 40, 25
	for burst := range bursts {
		script := fmt.Sprintf("for i in $(seq %d); do curl -sS -m 30 http://%s:8000 & sleep 0.004; done; wait", size, ip)
		if out, err := s.Exec(t.Context(), "node1", "sh", "-c", script); err != nil || strings.Count(out, "I'm web") != size {
			t.Errorf("burst %d lost connections: %v\n%s", burst, err, out)
		}
		time.Sleep(time.Second + time.Duration(burst)*25*time.Millisecond)
	}
	if wakes := s.starts(t) - 1; wakes < 5 {
		t.Errorf("the pod woke only %d times, so the connections did not race with sleep", wakes)
	} else {
		t.Logf("%d connections, %d wakes", bursts*size, wakes)
	}
	kubectl.Do(t, harness.Step{Args: "get pods", Want: `1/1\s+\w+\s+0\s`})
}

func TestFiftySleepingApplications(t *testing.T) {
	c, _ := harness.NewExampleCluster(t, 1, 1)
	s, manifests := sleeper{Cluster: c}, ""
	for i := range 50 {
		manifests += fmt.Sprintf(sleepingApp, "web"+strconv.Itoa(i), "1h")
	}
	s.kubectl(t, manifests, "apply", "-f", "-")
	s.kubectl(t, "", "wait", "--for=condition=Available", "deployment", "--all", "--timeout=5m")
	// The test's PID namespace has only this cluster, with its shims and log writers.
	memory := func() int {
		out, err := harness.Output(t.Context(), "sh", "-c", `cat /proc/[0-9]*/smaps_rollup 2>/dev/null | awk '/^Pss:/ {sum += $2} END {print int(sum / 1024)}'`)
		mib, parseErr := strconv.Atoi(strings.TrimSpace(out))
		if err != nil || parseErr != nil {
			t.Fatal(out, err, parseErr)
		}
		return mib
	}
	before := memory()
	s.kubectl(t, "", "annotate", "pods", "--all", "--overwrite", "muster.io/sleep-after=1s")
	s.awaitSleep(t)
	time.Sleep(3 * time.Second)
	after := memory()
	t.Logf("memory of the cluster's processes: %d MiB awake, %d MiB asleep", before, after)
	if before-after < 50 {
		t.Error("sleep freed less than 1 MiB per application")
	}
}

func BenchmarkFirstByteFromSleep(b *testing.B) {
	s, _ := newSleeper(b, 1)
	var times []time.Duration
	for b.Loop() {
		s.awaitSleep(b)
		times = append(times, s.firstByte(b))
	}
	slices.Sort(times)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(times[len(times)/2].Milliseconds()), "median-ms")
	b.ReportMetric(float64(times[len(times)-1].Milliseconds()), "max-ms")
}
