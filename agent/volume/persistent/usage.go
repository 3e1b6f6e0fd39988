package persistent

import (
	"context"
	"sync"
	"time"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// measureInterval is the minimum time between measurements, as in kubelet.
	measureInterval = time.Minute
	// measureShare limits measuring to a twentieth of the time. Without quotas, it visits every file.
	measureShare = 20
	// measureTimeout is how long one volume can delay the measurement of the others.
	measureTimeout = time.Minute
)

// Usage is the usage of a pod's volume.
type Usage = driver.Measurement

// Usage returns the latest measurements of a pod's volumes.
func (s *Volumes) Usage(podUID string) []Usage {
	out := s.cfg.CSI.Usage(podUID)
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, r := range s.records {
		if at.pod == podUID && !r.measured.Time.IsZero() {
			out = append(out, r.measured)
		}
	}
	return out
}

// Size returns the size in bytes that a local volume had when the pod mounted it, and 0 for other volumes.
func (s *Volumes) Size(podUID, volume string) int64 {
	if r := s.record(mountKey{podUID, volume}); r != nil && r.Driver == volumebinding.LocalDriver {
		return r.Volume.Size
	}
	return 0
}

// Run manages CSI volumes, and measures and expands the other volumes, until ctx ends.
func (s *Volumes) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.cfg.CSI.Run(ctx) })
	wg.Go(func() {
		for wait.Sleep(ctx, measureInterval) {
			s.expandDisks(ctx)
		}
	})
	for delay := time.Duration(0); ; {
		if !wait.Sleep(ctx, delay) {
			return ctx.Err()
		}
		begin := time.Now()
		s.measure(ctx)
		delay = max(measureInterval, measureShare*time.Since(begin))
	}
}

func (s *Volumes) measure(ctx context.Context) {
	s.mu.Lock()
	all := make(map[mountKey]source, len(s.records))
	for at, r := range s.records {
		all[at] = r.source
	}
	s.mu.Unlock()
	for at, src := range all {
		done := s.startMeasurement(ctx, at, src)
		if !wait.For(ctx, done, measureTimeout) {
			return
		}
	}
}

// startMeasurement measures one volume and then closes done. A measurement of an unresponsive NFS share
// cannot be cancelled, so it is left running, and no second one is started.
func (s *Volumes) startMeasurement(ctx context.Context, at mountKey, src source) (done <-chan struct{}) {
	closed := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.records[at]
	if r == nil || r.measuring {
		close(closed)
		return closed
	}
	r.measuring = true
	go func() {
		defer close(closed)
		used, err := s.measureOne(ctx, at, src)
		s.mu.Lock()
		defer s.mu.Unlock()
		r.measuring = false
		if err != nil { // The volume may have been unmounted in the meantime.
			s.cfg.Logger.Debug("volume usage measurement failed", "volume", at.volume, "error", err)
			return
		}
		r.measured = Usage{Name: at.volume, Claim: src.Claim, Time: time.Now(), Usage: used}
	}()
	return closed
}

func (s *Volumes) measureOne(ctx context.Context, at mountKey, src source) (used driver.Usage, err error) {
	defer panics.Recover(s.cfg.Logger, "measuring a volume", &err)
	d := s.drivers[src.Driver]
	if d == nil {
		return used, unknownDriver(src.Driver)
	}
	return d.Measure(ctx, src.Volume, at.target(s.cfg.Dir))
}
