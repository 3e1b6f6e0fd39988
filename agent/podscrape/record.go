package podscrape

import (
	"context"
	"maps"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/custommetric"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/workload"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	recordInterval = 15 * time.Second
	// A pod and the node may record this many distinct series in each budgetPeriod. Counting over a period
	// also bounds a pod whose labels keep changing. One namespace can have half of the node's series.
	maxRecordedPerPod  = 200
	maxRecordedPerNode = 10000
	budgetPeriod       = time.Hour
)

// Batch records samples in the node's metrics history. Only Run calls it.
type Batch interface {
	Begin(t time.Time)
	Add(l labels.Labels, v float64)
	Commit() error
}

// recorder is the state of recording.
type recorder struct {
	since   time.Time // the start of the budget period
	series  map[uint64]bool
	shares  *fair.Quota // by namespace
	perPod  map[types.UID]int
	warned  map[types.UID]bool
	failing bool
}

// reset starts a budget period.
func (r *recorder) reset(now time.Time) {
	r.since, r.series, r.perPod, r.warned = now, map[uint64]bool{}, map[types.UID]int{}, map[types.UID]bool{}
	r.shares = &fair.Quota{Size: maxRecordedPerNode}
}

// PodChanged must be called when a pod of the node is created or updated. It does not block.
func (s *Scraper) PodChanged(pod *corev1.Pod) {
	if s.cfg.History != nil && pod.Annotations[custommetric.RecordAnnotation] != "" {
		s.signal()
	}
}

func (s *Scraper) signal() { wait.Notify(s.wake) }

// Run records samples and forgets unused targets until ctx ends. It sleeps while there are no targets.
func (s *Scraper) Run(ctx context.Context) error {
	defer s.scrapes.Wait()
	defer func() {
		s.starting.Lock()
		defer s.starting.Unlock()
		s.end()
	}()
	for wait.For(ctx, s.wake, wait.Forever) {
		for active := true; active; {
			slot := time.Now().Truncate(recordInterval) // Regular timestamps compress best.
			s.mu.Lock()
			maps.DeleteFunc(s.targets, func(_ targetKey, t *target) bool { return t.expire() })
			s.mu.Unlock()
			if s.cfg.History != nil {
				s.record(ctx, slot)
			}
			s.mu.Lock()
			active = len(s.targets) > 0
			s.mu.Unlock()
			wait.Sleep(ctx, min(time.Until(slot.Add(recordInterval)), recordInterval))
			if ctx.Err() != nil {
				return nil
			}
		}
	}
	return nil
}

// record scrapes the pods that have wanted metrics, and adds the samples to the history.
func (s *Scraper) record(ctx context.Context, now time.Time) {
	targets := s.recordable()
	var scrapes []<-chan struct{}
	for _, t := range targets {
		current, _ := s.refresh(t)
		scrapes = append(scrapes, current)
	}
	for _, current := range scrapes {
		wait.For(ctx, current, scrapeTimeout)
	}
	if ctx.Err() != nil {
		return
	}
	r := &s.recorder
	if now.Sub(r.since) >= budgetPeriod {
		r.reset(now)
	}
	s.cfg.History.Begin(now)
	for pod, t := range targets {
		s.recordPod(pod, t)
	}
	err := s.cfg.History.Commit()
	if err != nil && !r.failing {
		s.cfg.Logger.Warn("recording the metrics of pods failed", "node", s.cfg.Node, "error", err)
	}
	r.failing = err != nil
}

// recordable renews the interest that annotations express, and returns the pods' current targets. A target
// whose pod no longer has that address is not among them.
func (s *Scraper) recordable() map[*corev1.Pod]*target {
	out := map[*corev1.Pod]*target{}
	for _, pod := range s.cfg.Pods() {
		endpoint, err := custommetric.EndpointOf(pod)
		if err != nil || pod.Status.Phase != corev1.PodRunning || podsleep.Sleeping(pod) {
			continue
		}
		if names, _ := custommetric.Recorded(pod.Annotations[custommetric.RecordAnnotation]); len(names) > 0 {
			if _, err := s.want(pod.Namespace, pod, endpoint, names); err != nil {
				s.signal() // After an agent restart, a pod is running before its address is known.
			}
		}
		key, ok := s.keyOf(pod, endpoint)
		s.mu.Lock()
		if t := s.targets[key]; ok && t != nil {
			out[pod] = t
		}
		s.mu.Unlock()
	}
	return out
}

func (s *Scraper) recordPod(pod *corev1.Pod, t *target) {
	kind, name := workload.Of(pod)
	own := map[string]string{"namespace": pod.Namespace, "pod": pod.Name, "node": s.cfg.Node, workload.KindLabel: kind, workload.NameLabel: name}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil {
		return
	}
	for name, m := range t.metrics {
		if reserved(name) {
			continue
		}
		for _, series := range m.series {
			if l := relabel(name, series.labels, own); s.admit(pod, l) {
				s.cfg.History.Add(l, series.values[len(series.values)-1])
			}
		}
	}
}

// admit reports whether a series is within the budgets.
func (s *Scraper) admit(pod *corev1.Pod, l labels.Labels) bool {
	r, hash := &s.recorder, l.Hash()
	if !r.series[hash] && r.perPod[pod.UID] < maxRecordedPerPod && r.shares.Take(pod.Namespace) {
		r.series[hash] = true
		r.perPod[pod.UID]++
	}
	if !r.series[hash] && !r.warned[pod.UID] {
		r.warned[pod.UID] = true
		s.cfg.Logger.Warn("some metrics of a pod are not recorded because there are too many series; "+
			"use fewer labels, or list fewer metrics in muster.io/record-metrics",
			"pod", pod.Namespace+"/"+pod.Name, "limitPerPod", maxRecordedPerPod, "limitPerNode", maxRecordedPerNode)
	}
	return r.series[hash]
}

// relabel returns the labels to record. As in Prometheus, a pod's label that conflicts with one of the node's
// is renamed to exported_NAME. So are the labels by which dashboards select the cluster's components.
func relabel(name string, exposed labels.Labels, own map[string]string) labels.Labels {
	b := labels.NewBuilder(exposed)
	exposed.Range(func(l labels.Label) {
		if _, conflicts := own[l.Name]; conflicts || l.Name == "job" || l.Name == "instance" || l.Name == "server" {
			renamed := "exported_" + l.Name
			for exposed.Has(renamed) {
				renamed = "exported_" + renamed
			}
			b.Del(l.Name).Set(renamed, l.Value)
		}
	})
	for label, value := range own {
		b.Set(label, value)
	}
	return b.Set(model.MetricNameLabel, name).Labels()
}

// reserved reports whether a name belongs to the metrics that Muster records, which pods must not imitate.
func reserved(name string) bool {
	prefix, _, _ := strings.Cut(name, "_")
	switch prefix {
	case "apiserver", "container", "kube", "kubelet", "machine", "muster", "node", "scheduler", "workqueue":
		return true
	}
	return name == "up" || strings.HasPrefix(name, "leader_election_") || strings.Contains(name, ":")
}
