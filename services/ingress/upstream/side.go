package upstream

import (
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/ingress/traffic"
)

// Side holds the endpoints of a Service port that are on one side of a rollout. Each change of the Service
// replaces its sides. A nil Side stands for endpoints that take part in no rollout.
type Side struct {
	spec      rollout.SliceSide
	endpoints []*Endpoint
	other     *Side
	trial     *traffic.Trial
	turn      atomic.Uint32
	split     *split
}

// split divides requests between the two sides of a rollout.
type split struct {
	// id is the same on all proxies.
	id      uint64
	newSide *Side
	at      atomic.Uint64
}

// pick returns the side for a hash key, or for the next request if the key is 0. As the weight grows, keys only
// move to the new side.
func (s *split) pick(key uint64) *Side {
	position := mix(key ^ s.id)
	if key == 0 {
		position = s.at.Add(goldenRatio)
	}
	if percent, _ := bits.Mul64(position, 100); int(percent) < s.newSide.spec.Share() {
		return s.newSide
	}
	return s.newSide.other
}

// newSplit returns a split without endpoints.
func newSplit(revision string, t rollout.Traffic, trial *traffic.Trial) *split {
	s := &split{id: Hash(revision)}
	s.at.Store(rand.Uint64())
	stable := &Side{spec: rollout.SliceSide{Revision: revision, Traffic: t}, trial: trial, split: s}
	s.newSide = &Side{spec: rollout.SliceSide{Revision: revision, New: true, Traffic: t}, trial: trial, split: s, other: stable}
	stable.other = s.newSide
	for _, side := range []*Side{stable, s.newSide} {
		side.turn.Store(rand.Uint32N(1 << 16))
	}
	return s
}

// setSides replaces the sides of a Service. Trials that continue keep their counts.
func (s *service) setSides(ports map[string][]*Endpoint, traits map[string]Traits, trials *traffic.Trials) {
	previous := s.releaseTrials
	s.releaseTrials = nil
	use := func(name string) *traffic.Trial {
		trial, release := trials.Use(s.key.namespace, name)
		s.releaseTrials = append(s.releaseTrials, release)
		return trial
	}
	newSides := map[string][]*Side{}
	for port, endpoints := range ports {
		if sides := divide(endpoints, traits, use); sides != nil {
			newSides[port] = sides
		}
	}
	if len(newSides) > 0 {
		s.newSides.Store(&newSides)
	} else {
		s.newSides.Store(nil)
	}
	for _, release := range previous {
		release()
	}
}

// divide assigns the endpoints of a port to their sides, and returns the new sides.
func divide(endpoints []*Endpoint, traits map[string]Traits, trial func(name string) *traffic.Trial) (newSides []*Side) {
	// The sides disagree while the updates of a transaction arrive. The new side decides.
	settings := map[string]rollout.Traffic{}
	for _, e := range endpoints {
		spec := traits[e.Address].Side
		if _, known := settings[spec.Revision]; spec.Revision != "" && (spec.New || !known) {
			settings[spec.Revision] = spec.Traffic
		}
	}
	splits := map[string]*split{}
	for _, revision := range slices.Sorted(maps.Keys(settings)) {
		splits[revision] = newSplit(revision, settings[revision], trial(settings[revision].Trial))
		newSides = append(newSides, splits[revision].newSide)
	}
	assigned := make([]*Side, len(endpoints))
	for i, e := range endpoints {
		if spec := traits[e.Address].Side; spec.Revision != "" {
			assigned[i] = splits[spec.Revision].newSide
			if !spec.New {
				assigned[i] = assigned[i].other
			}
			assigned[i].endpoints = append(assigned[i].endpoints, e)
		}
	}
	// Requests may see a side only once it is complete.
	for i, e := range endpoints {
		e.side.Store(assigned[i])
	}
	return newSides
}

// open reports whether a side gets ordinary requests: it has a share, or the other side cannot serve them.
func (b *Backend) open(s *Side) bool {
	return s == nil || s.spec.Share() > 0 || !b.anyHealthy(s.other.endpoints)
}

// Preview returns the new side of a rollout whose preview a request matches, or nil. It also returns nil if that
// side has no healthy endpoint.
func (b *Backend) Preview(matches func(rollout.Preview) bool) *Side {
	newSides := b.service.newSides.Load()
	if newSides == nil {
		return nil
	}
	for _, s := range (*newSides)[b.port] {
		if matches(s.spec.Preview) && b.anyHealthy(s.endpoints) {
			return s
		}
	}
	return nil
}

// pickSide returns an endpoint of a rollout by the weights of its sides, or nil. A retry prefers the side that
// did not fail last, but never goes to a side that is withdrawn.
func (b *Backend) pickSide(of *split, c Choice, fits func(*Endpoint) bool) *Endpoint {
	first := of.pick(c.Key)
	if len(c.Not) > 0 {
		if failed := c.Not[len(c.Not)-1].Side(); failed != nil && failed.split.id == of.id && failed.spec.New == first.spec.New {
			first = first.other
		}
	}
	for _, s := range [...]*Side{first, first.other} {
		if !b.open(s) {
			continue
		}
		if e := choose(s.endpoints, &s.turn, c.Key, fits); e != nil {
			return e
		}
	}
	return nil
}

// Withdrawn reports whether the side has no share of the traffic.
func (s *Side) Withdrawn() bool { return s.spec.Share() == 0 }

// Count records an attempt for the rollout's verdict.
func (s *Side) Count(failed bool, took time.Duration) { s.trial.Count(s.spec.New, failed, took) }
