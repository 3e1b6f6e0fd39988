package horizontalpodautoscaler

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
)

const (
	// defaultTolerance is the relative deviation from the target that causes no scaling.
	defaultTolerance = 0.1
	// cpuInitializationPeriod is how long a starting pod may use more CPU than usual.
	cpuInitializationPeriod = 5 * time.Minute
	// initialReadinessDelay is the period after its start in which an unready pod counts as not yet ready,
	// rather than no longer ready.
	initialReadinessDelay = 30 * time.Second
	// settleTime is how long a pod counts as fresh after it became ready. It is metrics-server's window.
	settleTime = 15 * time.Second
)

// tolerance is the allowed relative deviation below and above the target.
type tolerance struct{ below, above float64 }

func (t tolerance) covers(ratio float64) bool { return 1-t.below <= ratio && ratio <= 1+t.above }

func (d *decision) tolerance() tolerance {
	t := tolerance{defaultTolerance, defaultTolerance}
	if b := d.spec.Behavior; b != nil {
		if b.ScaleDown != nil && b.ScaleDown.Tolerance != nil {
			t.below = b.ScaleDown.Tolerance.AsApproximateFloat64()
		}
		if b.ScaleUp != nil && b.ScaleUp.Tolerance != nil {
			t.above = b.ScaleUp.Tolerance.AsApproximateFloat64()
		}
	}
	return t
}

// replicaCalculator computes replicas from the pods' usage of one resource, or from a Pods metric. Amounts are in milli-units.
type replicaCalculator struct {
	*decision
	resource  corev1.ResourceName // "" for a Pods metric
	container string              // "" is the whole pod
	tolerance tolerance
	// rate is true for a built-in rate. The older pods' rates still include the load that fresh pods took over.
	rate bool
	// The target is a utilization percentage or, if percent is 0, an average value.
	percent int32
	value   int64
	// requests of the pods, if the target is a percentage.
	requests map[string]int64
	// The pods' current average usage.
	utilization int32
	average     int64
}

// replicas returns the desired number of pods. Pods that are unready or lack metrics are counted
// conservatively. As in Kubernetes, pods that have just become ready count as idle in a scale-up, because
// their CPU usage may be that of their startup. Kubernetes ignores them in a scale-down, and could remove
// them before they were measured. Here they count with their target.
func (c *replicaCalculator) replicas() (int32, error) {
	used, err := c.usage()
	if err != nil {
		return 0, fmt.Errorf("unable to get metrics for resource %s: %w", c.resource, err)
	}
	return c.replicasFor(used)
}

// replicasFor is replicas for the given samples, by pod name.
func (c *replicaCalculator) replicasFor(used map[string]sample) (_ int32, err error) {
	if len(c.Pods) == 0 {
		return 0, errors.New("no pods returned by selector while calculating replica count")
	}
	if c.percent != 0 { // Report missing requests first: unlike missing metrics, they do not resolve over time.
		if c.requests, err = requests(c.Pods, c.container, c.resource); err != nil {
			return 0, err
		}
	}
	pods := c.group(used)
	if c.rate && len(pods.values) == 0 { // There are no older pods.
		c.rate = false
		pods = c.group(used)
	}
	values := pods.values
	if len(values) == 0 && pods.waking > 0 { // A wake is not a failure of the metrics.
		return c.current, nil
	}
	if len(values) == 0 {
		return 0, errors.New("did not receive metrics for targeted pods (pods might be unready)")
	}
	ratio, err := c.compare(values)
	if err != nil {
		return 0, err
	}
	utilization, average := c.utilization, c.average
	more := ratio > 1 && len(pods.unready) > 0
	if !more && len(pods.missing)+len(pods.fresh) == 0 {
		return c.change(ratio, len(values)), nil
	}
	switch {
	case ratio < 1:
		for _, pod := range pods.missing {
			values[pod] = c.target(pod, 100)
		}
		for _, pod := range pods.fresh {
			values[pod] = c.target(pod, 0)
		}
	case ratio > 1:
		for _, pod := range slices.Concat(pods.missing, pods.unready, pods.fresh) {
			values[pod] = 0
		}
	}
	again, err := c.compare(values)
	c.utilization, c.average = utilization, average
	if err != nil {
		return 0, err
	}
	if (ratio < 1 && again > 1) || (ratio > 1 && again < 1) {
		return c.current, nil
	}
	return c.change(again, len(values)), nil
}

// change returns the desired replicas if that many pods use ratio times their target. The number of pods
// differs from the replicas during a rollout or after a scale-up, which alone must not cause scaling.
func (c *replicaCalculator) change(ratio float64, pods int) int32 {
	replicas := whole(ratio * float64(pods))
	if c.tolerance.covers(ratio) || (ratio < 1 && replicas > c.current) || (ratio > 1 && replicas < c.current) {
		return c.current
	}
	return replicas
}

// compare returns the ratio of usage to target.
func (c *replicaCalculator) compare(used map[string]int64) (float64, error) {
	var total, asked int64
	for pod, value := range used {
		total, asked = total+value, asked+c.requests[pod]
	}
	c.average = total / int64(len(used))
	if c.percent == 0 {
		return float64(c.average) / float64(c.value), nil
	}
	if asked == 0 {
		return 0, errors.New("no metrics returned matched known pods")
	}
	c.utilization = int32(min(float64(total)*100/float64(asked), math.MaxInt32)) // 100 × 92 TiB overflows an int64.
	return float64(c.utilization) / float64(c.percent), nil
}

// target returns a pod's target usage. A utilization target is raised to at least the given percentage.
func (c *replicaCalculator) target(pod string, least int32) int64 {
	if c.percent == 0 {
		return c.value
	}
	return c.requests[pod] * int64(max(least, c.percent)) / 100
}

func whole(replicas float64) int32 { return int32(min(math.Ceil(replicas), math.MaxInt32)) }

// grouped classifies the target's pods.
type grouped struct {
	values  map[string]int64 // the usage of the pods with reliable metrics
	unready []string
	missing []string // not measured
	fresh   []string // see isFresh
	waking  int      // how many of the fresh pods are so because of a wake
}

func (c *replicaCalculator) group(used map[string]sample) grouped {
	g := grouped{values: map[string]int64{}}
	for _, pod := range c.Pods {
		s, known := used[pod.Name]
		switch {
		case podstate.Asleep(pod): // A pod without metrics would count as busy, and prevent a scale-down.
			g.values[pod.Name] = 0
		case c.wakes(pod, s, known):
			g.fresh = append(g.fresh, pod.Name)
			g.waking++
		case pod.Status.Phase == corev1.PodPending, known && c.resource == corev1.ResourceCPU && c.starts(pod):
			g.unready = append(g.unready, pod.Name)
		case !known:
			g.missing = append(g.missing, pod.Name)
		case (c.resource == corev1.ResourceCPU || (c.rate && !c.starts(pod))) && c.isFresh(pod, s):
			g.fresh = append(g.fresh, pod.Name)
		default:
			g.values[pod.Name] = s.value
		}
	}
	return g
}

// wakes reports whether a pod is waking, or its sample is missing or distorted because the pod has just woken.
func (c *replicaCalculator) wakes(pod *corev1.Pod, s sample, known bool) bool {
	woke := podstate.Woke(pod)
	switch {
	case podstate.Waking(pod):
		return true
	case !known:
		return c.Now.Before(woke.Add(settleTime))
	}
	return c.resource == corev1.ResourceCPU && s.at.Before(woke.Add(max(s.window, settleTime)))
}

// starts reports whether a pod is not yet ready, so that its CPU usage does not reflect its load.
func (c *replicaCalculator) starts(pod *corev1.Pod) bool {
	ready := podstate.Condition(pod, corev1.PodReady)
	if ready == nil || pod.Status.StartTime == nil {
		return true
	}
	started := pod.Status.StartTime
	return ready.Status == corev1.ConditionFalse &&
		(started.Add(cpuInitializationPeriod).After(c.Now) || started.Add(initialReadinessDelay).After(ready.LastTransitionTime.Time))
}

// isFresh reports whether a pod became ready only while it was measured, or shortly before.
func (c *replicaCalculator) isFresh(pod *corev1.Pod, s sample) bool {
	changed := podstate.Condition(pod, corev1.PodReady).LastTransitionTime
	return pod.Status.StartTime.Add(cpuInitializationPeriod).After(c.Now) && s.at.Before(changed.Add(max(s.window, settleTime)))
}
