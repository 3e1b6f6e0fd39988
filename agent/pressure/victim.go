package pressure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
)

const (
	// writeTimeout limits Evictor.CheckWrites.
	writeTimeout = 5 * time.Second
	// reportInterval is how often a node repeats why it evicts no pod.
	reportInterval = 5 * time.Minute
)

var errNothingToFree = errors.New("no pod uses enough of the disk: delete other data, or enlarge the filesystem")

// measured is a pod with its usage, which is partial if failed is set.
type measured struct {
	pod    *corev1.Pod
	used   pod.Used
	failed bool
}

// evict evicts one pod, for the most urgent threshold that an eviction relieves.
func (e *Evictor) evict(ctx context.Context, due []Threshold, observed Observations) error {
	var reason error
	usage := map[bool][]measured{} // by Signal.onDisk, because measuring is slow
	for _, t := range due {
		onDisk := t.Signal.onDisk()
		if usage[onDisk] == nil {
			usage[onDisk] = e.measure(ctx, onDisk)
		}
		pods, err := e.candidates(ctx, t, observed, usage[onDisk])
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			reason = cmp.Or(reason, err)
			continue
		}
		Rank(pods)
		first := slices.IndexFunc(usage[onDisk], func(m measured) bool { return m.pod == pods[0].Pod })
		return e.evictPod(ctx, t, observed, usage[onDisk][first])
	}
	e.reportSpared(due[0].Signal, reason)
	return nil
}

func (e *Evictor) evictPod(ctx context.Context, t Threshold, observed Observations, m measured) error {
	_, containers := share(m.used, t.Signal, observed.OneDisk)
	why := message(t, observed.Signals[t.Signal], m.pod, containers)
	e.Logger.Warn("evicting a pod because of node pressure", "pod", m.pod.Namespace+"/"+m.pod.Name, "reason", why)
	return e.Pods.Evict(ctx, string(m.pod.UID), pod.Eviction{Message: why, Grace: e.grace(t, m.pod), Disrupts: true})
}

func (e *Evictor) measure(ctx context.Context, disk bool) (all []measured) {
	for _, p := range e.Pods.Evictable() {
		used, err := e.Pods.Measure(ctx, p, disk)
		if ctx.Err() != nil {
			return nil
		}
		failed := err != nil && !errors.Is(err, runtime.ErrNotFound)
		if failed {
			e.Logger.Warn("measuring a pod's resource usage failed", "pod", p.Namespace+"/"+p.Name, "error", err)
		}
		all = append(all, measured{p, used, failed})
	}
	return all
}

// candidates returns the pods that may be evicted for a threshold, or the reason why there is none.
func (e *Evictor) candidates(ctx context.Context, t Threshold, observed Observations, usage []measured) ([]Candidate, error) {
	var all, unknown []Candidate
	for _, m := range usage {
		c := Candidate{Pod: m.pod, Requested: requested(m.pod, t.Signal)}
		c.Used, _ = share(m.used, t.Signal, observed.OneDisk)
		all = append(all, c)
		if m.failed {
			unknown = append(unknown, c)
		}
	}
	if len(all) == 0 {
		return nil, errors.New("the node runs no pods, or only critical pods")
	}
	if !t.Signal.onDisk() {
		return all, nil // Without memory or PIDs, the whole machine would fail.
	}
	short := shortageOf(t, observed.Signals[t.Signal])
	pods := short.worthEvicting(all)
	switch {
	case len(pods) > 0 && short.filledBy(pods):
		return pods, nil
	case len(pods) > 0:
	case len(unknown) > 0 && len(unknown) < len(all):
		pods = unknown // Measuring works, so these pods' own files prevent it.
	default:
		return nil, errNothingToFree
	}
	// A pod that stops while the API still shows it as ready keeps receiving traffic, and is not replaced.
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := e.CheckWrites(ctx); err != nil {
		return nil, fmt.Errorf("the cluster could not record an eviction: %w", err)
	}
	return pods, nil
}

// reportSpared says why no pod is evicted, and repeats that only every reportInterval.
func (e *Evictor) reportSpared(signal Signal, reason error) {
	if time.Since(e.reported) < reportInterval {
		return
	}
	e.reported = time.Now()
	e.Logger.Warn("an eviction threshold is met, but no pod can be evicted", "signal", signal, "reason", reason)
	e.Notify(corev1.EventTypeWarning, "EvictionSkipped", fmt.Sprintf("No pod is evicted for %s, because %v", signal, reason))
}
