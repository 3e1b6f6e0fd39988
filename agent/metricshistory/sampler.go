// Package metricshistory samples a node, its pods, its volumes and its ingress proxy for the metrics history.
// The series have the names of cAdvisor, the kubelet, kube-state-metrics and node-exporter, and the job labels
// of kube-prometheus, so that existing dashboards and alert rules work.
package metricshistory

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/cgroupstats"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/internal/process/panics"
)

const (
	// Interval is the time between two samples.
	Interval = 15 * time.Second
	// firstDelay gives a restarted agent time to adopt its pods.
	firstDelay = 3 * time.Second
	// maxJitter is how far a timestamp is moved to keep the exact interval, which compresses to one bit.
	maxJitter = 100 * time.Millisecond
	// callTimeout bounds a request to the ingress proxy or the runtime.
	callTimeout = 3 * time.Second
)

// Batch is implemented by *timeseries.Batch. Commit marks the series of the previous commit that are now
// missing as stale.
type Batch interface {
	Begin(t time.Time)
	Add(l labels.Labels, v float64)
	Commit() error
}

// Config says what to sample.
type Config struct {
	// Node is the node's name. The filesystem of DataDir is measured.
	Node, DataDir string
	// Pods returns the node's pods, and Volumes the last measured usage of a pod's volumes. Neither may block.
	Pods    func() []pod.Snapshot
	Volumes func(podUID string) []persistent.Usage
	// ImageDisk locates the image filesystem.
	ImageDisk func(ctx context.Context) (runtime.Disk, error)
	// Dial connects to the ingress proxy; nil is TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Cgroups and Proc, the mount point of procfs, default to the host's.
	Cgroups *cgroupstats.Reader
	Proc    string
	Batch   Batch
	Logger  *slog.Logger
}

// Sampler records the node's series. It is not safe for concurrent use.
type Sampler struct {
	cfg    Config
	client *http.Client
	pods   map[types.UID]*podSeries
	// filesystems are the measured mounts. The list is complete once foundImages is true.
	filesystems []filesystem
	foundImages bool
	// failing has the sources that failed in the last round.
	failing map[string]bool
}

// New returns a Sampler; Run must follow.
func New(cfg Config) *Sampler {
	cfg.Proc = cmp.Or(cfg.Proc, "/proc")
	if cfg.Cgroups == nil {
		cfg.Cgroups = cgroupstats.NewReader()
	}
	return &Sampler{cfg: cfg, client: newClient(cfg.Dial), failing: map[string]bool{}}
}

// Run samples until ctx ends. It then marks all series as stale, because the next agent cannot know which of
// them ended in between. Failures are only logged.
func (s *Sampler) Run(ctx context.Context) {
	var last time.Time
	tick := time.NewTicker(firstDelay)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			s.cfg.Batch.Begin(time.Now())
			s.report("store", s.cfg.Batch.Commit())
			return
		case <-tick.C:
		}
		if last.IsZero() {
			tick.Reset(Interval)
		}
		last = timestamp(last, time.Now())
		s.report("store", s.Sample(ctx, last))
	}
}

// timestamp returns the time of a round that starts now. It follows the wall clock.
func timestamp(last, now time.Time) time.Time {
	now = now.Round(0)
	if due := last.Add(Interval); now.Sub(due).Abs() <= maxJitter {
		return due
	}
	return now
}

// Sample records one round. A source that fails is logged and omitted.
func (s *Sampler) Sample(ctx context.Context, at time.Time) (err error) {
	defer panics.Recover(s.cfg.Logger, "sampling metrics", &err)
	s.cfg.Batch.Begin(at)
	pods := s.cfg.Pods()
	s.samplePods(pods)
	s.sampleVolumes(pods)
	s.report("node", s.sampleNode())
	s.report("filesystems", s.sampleFilesystems(ctx))
	if err := s.sampleRoutes(ctx, pods); ctx.Err() == nil {
		s.report("ingress proxy", err)
	}
	return s.cfg.Batch.Commit()
}

// report logs the first of a source's consecutive failures.
func (s *Sampler) report(source string, err error) {
	if err != nil && !s.failing[source] {
		s.cfg.Logger.Warn("recording metrics failed; the metrics history will be incomplete", "source", source, "error", err)
	}
	s.failing[source] = err != nil
}

// add records a sample of a series whose labels are not worth caching.
func (s *Sampler) add(base labels.Labels, name string, value float64, pairs ...string) {
	s.cfg.Batch.Add(series(base, name, pairs...), value)
}

// series returns the labels of a metric.
func series(base labels.Labels, name string, pairs ...string) labels.Labels {
	return with(base, append(pairs, "__name__", name)...)
}

// with adds pairs of names and values to labels. It omits empty values, as Prometheus does.
func with(base labels.Labels, pairs ...string) labels.Labels {
	b := labels.NewBuilder(base)
	for i := 0; i < len(pairs); i += 2 {
		b.Set(pairs[i], pairs[i+1])
	}
	return b.Labels()
}
