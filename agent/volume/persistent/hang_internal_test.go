package persistent

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/csi"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/nfs"
)

// away is a driver whose server does not answer; nothing ends its calls but the test.
type away struct {
	nfs.Driver
	calls *int
	end   chan struct{}
}

func (a away) Measure(context.Context, driver.Volume, string) (driver.Usage, error) {
	*a.calls++
	<-a.end
	return driver.Usage{}, nil
}

type local struct{ nfs.Driver }

func (local) Measure(context.Context, driver.Volume, string) (driver.Usage, error) {
	return driver.Usage{Used: 1}, nil
}

// TestUnresponsiveServer has all other volumes measured, and the agent end in time.
func TestUnresponsiveServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls, end := 0, make(chan struct{})
		s := &Volumes{
			cfg:     Config{CSI: &csi.Manager{}, Logger: slog.New(slog.DiscardHandler)},
			drivers: map[string]driver.Driver{"away": away{calls: &calls, end: end}, "local": local{}},
			records: map[mountKey]*record{{"pod", "share"}: {source: source{Driver: "away"}}, {"pod", "data"}: {source: source{Driver: "local"}}},
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		synctest.Sleep(24 * time.Hour)
		if got := s.Usage("pod"); len(got) != 1 || got[0].Used != 1 || time.Since(got[0].Time) > time.Hour {
			t.Errorf("measured are %+v", got)
		}
		if calls != 1 {
			t.Errorf("%d calls wait for the server, want 1", calls)
		}
		cancel()
		<-done
		close(end)
	})
}

func TestProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		results := make(chan error, 1)
		s := &Volumes{
			cfg:     Config{CSI: &csi.Manager{}},
			records: map[mountKey]*record{{"pod", "share"}: {source: source{Driver: nfsDriver}}, {"pod", "data"}: {source: source{Driver: localDriver}}},
			statfs: func(string, *unix.Statfs_t) error {
				calls.Add(1)
				return <-results
			},
		}
		for range 3 {
			if err := s.Probe(t.Context(), "pod", "share"); err == nil || !strings.Contains(err.Error(), "not responding; check the NFS server") {
				t.Errorf("a hung volume returns %v", err)
			}
		}
		if err := s.Probe(t.Context(), "pod", "data"); err != nil || calls.Load() != 1 {
			t.Errorf("a local volume returns %v, and %d calls are blocked", err, calls.Load())
		}
		results <- nil
		synctest.Wait()
		for _, result := range []error{nil, unix.ENOSYS, unix.ENOTCONN} {
			results <- result
			if err := s.Probe(t.Context(), "pod", "share"); (err != nil) != errors.Is(result, unix.ENOTCONN) {
				t.Errorf("statfs returns %v, and the probe %v", result, err)
			}
		}
	})
}
