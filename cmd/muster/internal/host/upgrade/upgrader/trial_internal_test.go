package upgrader

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// model is a machine with one service. A version behaves as its name says.
type model struct {
	layout  layout.Layout
	running string
	since   time.Time
	// calls counts down to the loss of power.
	calls int
	cut   context.CancelFunc
	// state is systemd's word for a service that has no process.
	state string
}

func (m *model) tick() {
	m.calls--
	if m.calls == 0 {
		m.cut()
	}
}

func (m *model) services(context.Context) ([]string, error) {
	if m.state != "" {
		return nil, nil
	}
	return []string{"muster.service"}, nil
}

func (m *model) stopped(context.Context, string) bool { return m.state == "inactive" }

func (m *model) restart(ctx context.Context, _ string) (err error) {
	m.tick()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	m.since = time.Now()
	m.running, err = m.layout.Current()
	return err
}

func (m *model) process(_ context.Context, _, program string) (int, bool, error) {
	m.tick()
	pid := map[string]int{"old": 1, "good": 2, "hangs": 3, "flaps": 4 + int(time.Since(m.since)/(stablePeriod/2))}[m.running]
	return pid, pid != 0 && program == m.layout.Binary(m.running), nil
}

func (m *model) healthy(context.Context) error {
	if m.running == "hangs" || time.Since(m.since) < 3*time.Second {
		return errors.New("no answer")
	}
	return nil
}

// newModel runs the version old, and has begun a trial of another one.
func newModel(t *testing.T, to string) *model {
	m := &model{layout: layout.Layout{Root: t.TempDir()}, running: "old"}
	err := os.MkdirAll(filepath.Dir(m.layout.Link()), 0o755)
	for _, version := range []string{"older", "old", to} {
		err = errors.Join(err, m.layout.Install(version, strings.NewReader(""), fmt.Sprintf("%x", sha256.Sum256(nil))))
	}
	u := m.upgrader()
	u.record = record{Services: []string{"muster.service"}, Trial: &trial{From: "old", To: to, Timeout: time.Minute}}
	if err := errors.Join(err, m.layout.Use("old"), u.save()); err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *model) upgrader() *upgrader {
	return &upgrader{Layout: m.layout, Logger: slog.New(slog.DiscardHandler), machine: m}
}

// boot starts the upgrader with what is on the disk. The power fails at one of its calls, unless that is 0.
func (m *model) boot(t *testing.T, calls int) record {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.calls, m.cut = calls, cancel
	u := m.upgrader()
	err := u.load()
	if err == nil && u.record.Trial != nil {
		err = u.finishTrial(ctx)
	}
	if ctx.Err() != nil {
		err = m.restart(t.Context(), "") // as the next boot does
	}
	if err != nil {
		t.Fatal(err)
	}
	return u.record
}

func TestTrialEndsWithAHealthyVersion(t *testing.T) {
	for to, want := range map[string]string{"good": "", "crashes": "keeps exiting", "hangs": "not healthy after 1m0s: no answer", "flaps": "keeps restarting"} {
		// The power fails never, around the first restart, while it is watched, and around the way back.
		for _, calls := range []int{0, 1, 2, 3, 10, 24, 25, 26, 64, 65, 66} {
			randtest.Bubble(t, func(t *testing.T) {
				m := newModel(t, to)
				m.boot(t, calls)
				r := m.boot(t, 0)
				state, version := upgradestatus.Failed, "old"
				if want == "" {
					state, version = upgradestatus.Reached, to
				}
				link, _ := m.layout.Current()
				if r.Trial != nil || r.Last.State != state || !strings.Contains(r.Last.Detail, want) || link != version || m.running != version {
					t.Errorf("%s, cut at call %d: %s runs, the link names %s, and the record is %+v", to, calls, m.running, link, r)
				}
				if kept := m.layout.Versions(); slices.Contains(kept, "older") {
					t.Errorf("%s: versions %q are kept", to, kept)
				}
				if kept := m.layout.Versions(); want == "" && (!slices.Equal(kept, []string{"good", "old"}) || r.Previous != "old") {
					t.Errorf("versions %q are kept, and %q is the one before", kept, r.Previous)
				}
			})
		}
	}
}

func TestVersionThatTakesItsMachineDownIsGivenUp(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		m := newModel(t, "good")
		for range maxStarts {
			m.boot(t, 5)
		}
		if r := m.boot(t, 0); m.running != "old" || !strings.Contains(r.Last.Detail, "interrupted 3 times") {
			t.Errorf("%s runs: %+v", m.running, r)
		}
	})
}

func TestOtherContentIsNotInstalled(t *testing.T) {
	l := newModel(t, "good").layout
	err := l.Install("2", strings.NewReader("other"), fmt.Sprintf("%x", sha256.Sum256(nil)))
	if left, _ := os.ReadDir(filepath.Dir(l.Binary("2"))); !errors.Is(err, layout.ErrDigest) || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}

func TestOrderIsFollowedOnce(t *testing.T) {
	u := newModel(t, "good").upgrader()
	u.record = record{Followed: 5, Previous: "older"}
	for want, v := range map[string]view{
		"good":  {order: order.Order{Serial: 6, Version: "good"}, mine: true},
		"older": {order: order.Order{Serial: 6, Version: "old", Back: true}, mine: true},
		"old":   {order: order.Order{Serial: 6, Version: "good", Back: true}, mine: true},
		"":      {order: order.Order{Serial: 5, Version: "good"}, mine: true},
	} {
		if task, ok := u.taskOf(v, "old"); task.version != want || ok != (want != "") {
			t.Errorf("%+v leads to %+v", v, task)
		}
	}
}
