package combined_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/apiserver"
)

// simulation is the platform in virtual time. It stands in for the application, its clients and the ingress proxy.
type simulation struct {
	*sim.Cluster
	traps traps
	pager *pager
	// configs has the last configuration of each pod, by UID.
	configs sync.Map

	mu sync.Mutex
	// trials has the proxy's counts, by trial.
	trials map[string]*rollout.Counts
}

// simulate plays scripts on a new simulated cluster.
func simulate(t *testing.T, faults []string, scripts ...script) (results []outcome) {
	randtest.Bubble(t, func(t *testing.T) {
		p := &simulation{trials: map[string]*rollout.Counts{}}
		p.Cluster = sim.NewPrepared(t, scripts[0].servers(), nodes, p.prepare)
		p.pager = addPager(t, p.Cluster)
		results = (&cluster{platform: p, client: p.Client, program: []string{"serve"}}).play(t, faults, scripts...)
	})
	return results
}

func (s *simulation) prepare(c *sim.Cluster) {
	for _, server := range c.Servers {
		server.History, server.API = apiserver.HistoryConfig{Days: 1, SizeMiB: 16}, s
	}
	for _, n := range c.Nodes {
		n.Configure = func(config *agent.Config) {
			config.Runtime, config.NewTrap = application{n.Runtime}, s.traps.create
			config.Eviction.TransitionPeriod = 10 * time.Second
		}
	}
}

// settle relies on virtual time, which advances only when all goroutines are blocked.
func (s *simulation) settle(*observer) { time.Sleep(time.Nanosecond) }

func (s *simulation) node(name string) *sim.Node { return s.Nodes[number(name[len("node"):])-1] }

func (s *simulation) configOf(p *corev1.Pod) release {
	config := variable(s.node(p.Spec.NodeName).Runtime.Config(string(p.UID), "c"), "CONFIG")
	if config != "" {
		s.configs.Store(p.UID, config)
	} else if last, ok := s.configs.Load(p.UID); ok && p.Status.Phase == corev1.PodSucceeded {
		return last.(release) // Disk pressure removes the containers of a completed pod.
	}
	return config
}

func (s *simulation) breakNode(fault, name string) (repair func()) {
	switch n := s.node(name); fault {
	case "power-off":
		n.PowerOff()
		return n.PowerOn
	case "partition":
		n.Cut()
		return n.Heal
	case "fill-disk":
		n.Runtime.WriteAll(1 << 38)
		n.Left.Store(&pressure.Observations{Signals: map[pressure.Signal]pressure.Observation{pressure.NodeDisk: {Capacity: 1 << 40}}, OneDisk: true})
		return func() { n.Left.Store(nil) }
	default:
		n.Kill()
		return n.Start
	}
}

func (s *simulation) breakServer(fault, name string) (repair func()) {
	server := s.Servers[number(name[len("server"):])-1]
	begin, end := server.Kill, server.Start
	if fault == "partition-server" {
		begin, end = server.Cut, server.Heal
	}
	begin()
	return func() {
		end()
		server.WaitReady()
	}
}

// serve divides the load among the Service's endpoints, and finds the containers that write to the same volume.
func (s *simulation) serve(w *world) {
	serving := w.now.count(func(p podView) bool { return p.serves })
	for _, p := range w.now.pods {
		cores := 0.0
		if p.serves && w.load > 0 {
			cores = coresPerPod * float64(w.load) / float64(serving)
			s.traps.connect(string(p.uid))
		}
		if p.node != "" {
			s.node(p.node).Runtime.Work(string(p.uid), "c", cores)
		}
	}
	if w.has("ingress") {
		s.proxy(w)
	}
	if w.has("volume") {
		s.checkWriters(w)
	}
	s.pager.check(w)
}

// checkWriters: a volume has at most one writer, also on a node that the servers cannot reach.
func (s *simulation) checkWriters(w *world) {
	writers := map[string]int{}
	for _, n := range s.Nodes {
		pods, _ := n.Runtime.Pods(w.ctx) // The fake runtime does not fail.
		for _, p := range pods {
			for _, c := range p.Containers {
				if c.State == runtime.Running && p.Sandbox.Namespace == w.namespace {
					writers[p.Sandbox.Name]++
				}
			}
			if writers[p.Sandbox.Name] > 1 {
				w.violate("writers", "two containers use the volume of %s", p.Sandbox.Name)
			}
		}
	}
}

// proxy counts the requests of one tick as an ingress proxy does.
func (s *simulation) proxy(w *world) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range w.now.pods {
		if !p.serves || p.side.Trial == "" || w.load == 0 {
			continue
		}
		if s.trials[p.side.Trial] == nil {
			s.trials[p.side.Trial] = new(rollout.Counts)
		}
		counts := s.trials[p.side.Trial]
		side := when(p.side.New, &counts.New, &counts.Stable)
		for range (p.side.Share() + 9) / 10 {
			if p.version.is("errors") || p.config.is("errors") {
				side.Fail(time.Now())
			} else {
				side.Succeed(time.Millisecond)
			}
		}
	}
}

// RoundTrip responds to the controller manager's request for the counts of a trial.
func (s *simulation) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	response := httptest.NewRecorder()
	err := json.NewEncoder(response).Encode(cmp.Or(s.trials[r.URL.Query().Get("trial")], new(rollout.Counts)))
	return response.Result(), err
}
