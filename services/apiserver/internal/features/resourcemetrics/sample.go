package resourcemetrics

import (
	"time"

	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// sample is one response from a node.
type sample struct {
	received time.Time // by this machine's clock; the others are the node's
	node     reading
	pods     map[string][]container // by UID
}

type container struct {
	name string
	reading
}

// reading is the cumulative usage of a node or container.
type reading struct {
	at, start time.Time
	cpu       time.Duration
	memory    uint64 // working set in bytes
}

func newSample(u *agentv1.UsageResponse, received time.Time) sample {
	s := sample{received: received, node: newReading(u.GetNode()), pods: make(map[string][]container, len(u.GetPods()))}
	for _, p := range u.GetPods() {
		all := make([]container, 0, len(p.GetContainers()))
		for _, c := range p.GetContainers() {
			all = append(all, container{c.GetName(), newReading(c.GetUsage())})
		}
		s.pods[p.GetUid()] = all
	}
	return s
}

func newReading(u *agentv1.Usage) reading {
	return reading{u.GetTime().AsTime(), u.GetStart().AsTime(), time.Duration(u.GetCpuNanoseconds()), u.GetWorkingSetBytes()}
}

// span is a pair of samples.
type span struct{ from, to sample }

// rate is the current usage of a node or container.
type rate struct {
	at     time.Time
	window time.Duration
	cpu    int64 // nanocores
	memory uint64
}

// rateOf compares two readings. Anything that started in between is measured from its start. It returns false
// if the window is too short or too long to be meaningful.
func rateOf(from, to reading) (rate, bool) {
	if to.start.After(from.at) || to.cpu < from.cpu {
		from = reading{at: to.start}
	}
	window := to.at.Sub(from.at)
	if window < minInterval/2 || window > 2*maxAge {
		return rate{}, false
	}
	return rate{to.at, window, int64(float64(to.cpu-from.cpu) / window.Seconds()), to.memory}, true
}

// containers returns the usage of each container of a pod. It returns nothing if any container has no rate
// yet, because their sum would be wrong.
func (s span) containers(pod string) (names []string, rates []rate) {
	before := map[string]reading{}
	for _, c := range s.from.pods[pod] {
		before[c.name] = c.reading
	}
	for _, c := range s.to.pods[pod] {
		from, ok := before[c.name]
		if !ok {
			from = reading{at: c.start}
		}
		r, ok := rateOf(from, c.reading)
		if !ok {
			return nil, nil
		}
		names, rates = append(names, c.name), append(rates, r)
	}
	return names, rates
}
