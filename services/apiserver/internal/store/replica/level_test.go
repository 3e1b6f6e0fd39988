package replica_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// supporting makes a member one of a version that supports feature levels up to one.
func supporting(level uint32) func(*replica.Config) {
	return func(c *replica.Config) {
		c.Store, c.Version = state.NewWithLimits(state.Limits{Events: 1 << 10, Bytes: 1 << 20, Level: level}), "v"+string('0'+rune(level))
	}
}

func newAuthority(t *testing.T) *pki.CA {
	t.Helper()
	authority, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	return authority
}

func bootstrap(c *replica.Config) { c.Bootstrap = true }

// format is what a data directory says of itself.
func (s *secured) format(id string) int {
	s.t.Helper()
	var found struct{ Format int }
	raw, err := os.ReadFile(filepath.Join(s.dirs[id], "member.json"))
	if err == nil {
		err = json.Unmarshal(raw, &found)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return found.Format
}

// levels checks at which feature level members are, and that their data says so.
func (s *secured) levels(want uint32, members ...*member) {
	s.t.Helper()
	for _, m := range members {
		m.read(s.t, "")
		if got := m.Store().View().Level(); got != want || s.format(m.id) != int(want) {
			s.t.Errorf("%s is at feature level %d with data of format %d, want %d", m.id, got, s.format(m.id), want)
		}
	}
}

// An upgrade, one member after the other: the level stays until all support the next one,
// and one that is away counts with what it announced last.
func TestLevelRisesWhenAllSupportIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		announced := map[string]uint32{}
		remembers := func(c *replica.Config) {
			c.Announced = func(_ state.View, id string) uint32 { return announced[id] }
		}
		s := &secured{cluster: &cluster{t: t, network: newNetwork()}, authority: newAuthority(t), dirs: map[string]string{}}
		defer func() { s.stop() }()
		for i, id := range []string{"m1", "m2", "m3"} {
			s.members = append(s.members, s.start(id, supporting(1), remembers, func(c *replica.Config) { c.Bootstrap = i == 0 }))
		}
		s.join()
		s.members[0].write(t, put("x", "old"))
		for i, m := range s.members {
			if _, err := s.members[0].RaiseLevel(ctx, 2); err == nil || !strings.Contains(err.Error(), "supports feature levels up to 1") {
				t.Errorf("with %d new members: %v", i, err)
			}
			if err := m.halt(); err != nil {
				t.Fatal(err)
			}
			s.members[i] = s.start(m.id, supporting(2), remembers)
			if err := s.members[i].WaitReady(ctx); err != nil {
				t.Fatal(err)
			}
			s.levels(1, s.members...)
		}
		time.Sleep(time.Second) // Until the reconnection backoff ends, a restarted member counts as away too.
		away := s.members[2]
		if err := away.halt(); err != nil {
			t.Fatal(err)
		}
		if _, err := s.members[0].RaiseLevel(ctx, 0); err != nil {
			t.Error(err)
		}
		s.levels(1, s.members[:2]...) // m3 never announced anything
		announced["m3"] = 2
		if level, err := s.members[1].RaiseLevel(ctx, 0); err != nil || level != 2 {
			t.Errorf("raised to %d, %v", level, err)
		}
		s.members[2] = s.start("m3", supporting(2))
		s.levels(2, s.members...)
		sameState(t, s.members...)
	})
}

// Who is too old for the level is told so: to join, to start on its data, and while it
// runs.
func TestTooOldForTheLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		s := &secured{cluster: &cluster{t: t, network: newNetwork()}, authority: newAuthority(t), dirs: map[string]string{}}
		first := s.start("m1", bootstrap, supporting(3))
		s.members = []*member{first}
		defer func() { s.stop() }()
		if err := first.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
		s.levels(3, first) // a new cluster begins at its first member's highest level
		first.write(t, put("x", "1"))

		old := s.start("m2", supporting(2))
		if err := first.AddVoter(ctx, "m2", "m2"); err == nil || !strings.Contains(err.Error(), "install muster v3") {
			t.Errorf("one that is too old joins: %v", err)
		}
		if err := old.halt(); err != nil {
			t.Error(err)
		}
		s.members = append(s.members, s.start("m2", supporting(3)))
		s.join()
		if err := s.members[1].halt(); err != nil {
			t.Fatal(err)
		}
		s.members = s.members[:1]
		config := s.stopped("m2")
		supporting(2)(&config)
		config.Listener = s.network.listen("m2")
		if _, err := replica.Open(config); err == nil || !strings.Contains(err.Error(), "install muster v3") {
			t.Errorf("one that is too old starts on the data: %v", err)
		}
	})
}

// A member stops at an entry that it does not understand as a whole.
func TestStopsAtWhatItDoesNotKnow(t *testing.T) {
	for what, unknown := range map[string]func(*storev1.Transaction){
		"action":       func(tx *storev1.Transaction) { tx.Operations[0].Action = 77 },
		"precondition": func(tx *storev1.Transaction) { tx.Operations[0].Precondition = 77 },
		"field":        func(tx *storev1.Transaction) { tx.ProtoReflect().SetUnknown([]byte{0x98, 0x06, 0x01}) },
		"inner field": func(tx *storev1.Transaction) {
			tx.Operations[0].Key.ProtoReflect().SetUnknown([]byte{0x98, 0x06, 0x01})
		},
	} {
		t.Run(what, func(t *testing.T) {
			tx := put("x", "1")
			unknown(tx)
			err := replica.ApplyEntry(state.New(), &storev1.Command{Transactions: []*storev1.Transaction{put("y", "1"), tx}})
			if err == nil || !strings.Contains(err.Error(), "install the version that the other servers run") {
				t.Errorf("applied: %v", err)
			}
		})
	}
	if err := replica.ApplyEntry(state.New(), &storev1.Command{Transactions: []*storev1.Transaction{put("y", "1")}}); err != nil {
		t.Error(err)
	}
}

// The members' states are compared as of one entry, also while others follow it.
func TestMemberStatusesCompareStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		writing, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			for writing.Err() == nil {
				c.members[1].write(t, put("x", time.Now().String()))
				time.Sleep(50 * time.Microsecond) // a write in memory takes no virtual time
			}
		}()
		for range 10 {
			time.Sleep(time.Millisecond)
			all, index := c.members[2].MemberStatuses(t.Context())
			for _, m := range all {
				if index == 0 || m.StateHash == nil || m.GetStateHash() != all[0].GetStateHash() {
					t.Errorf("after entry %d: %v, the first %v", index, m, all[0])
				}
			}
		}
		stop()
		<-done
	})
}

// Who gives up waiting for the level to rise leaves nothing open: until it is known whether
// it does, nobody may join who supports the old one only.
func TestRaiseLevelOutlastsItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		s := &secured{cluster: &cluster{t: t, network: newNetwork()}, authority: newAuthority(t), dirs: map[string]string{}}
		defer func() { s.stop() }()
		for _, version := range []uint32{1, 2} {
			m := s.start("m1", bootstrap, supporting(version))
			s.members = []*member{m}
			if err := m.WaitReady(ctx); err != nil {
				t.Fatal(err)
			}
			if version == 1 {
				m.write(t, put("x", "old"))
				if err := m.halt(); err != nil {
					t.Fatal(err)
				}
			}
		}
		late, giveUp := context.WithCancel(ctx)
		giveUp()
		if level, err := s.members[0].RaiseLevel(late, 0); err != nil || level != 2 || s.members[0].Store().View().Level() != 2 {
			t.Errorf("raised to %d, %v; the state is at level %d", level, err, s.members[0].Store().View().Level())
		}
	})
}

// A lone member whose data an older version wrote stays at that level until it is raised,
// so that the older version can go on with it.
func TestALoneMemberKeepsItsLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		s := &secured{cluster: &cluster{t: t, network: newNetwork()}, authority: newAuthority(t), dirs: map[string]string{}}
		defer func() { s.stop() }()
		for _, version := range []uint32{1, 2, 1} {
			m := s.start("m1", bootstrap, supporting(version))
			s.members = []*member{m}
			if err := m.WaitReady(ctx); err != nil {
				t.Fatal(err)
			}
			m.write(t, put("x", "by any version"))
			s.levels(1, m)
			if err := m.halt(); err != nil {
				t.Fatal(err)
			}
		}
		s.members = nil
	})
}

// A member that was away when the level rose, and comes back as an older version, stops at
// the entry that raised it. Its data can still be used by the newer version.
func TestOlderVersionComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		s := &secured{cluster: &cluster{t: t, network: newNetwork()}, authority: newAuthority(t), dirs: map[string]string{}}
		defer func() { s.stop() }()
		start := func(id string, version uint32) *member {
			return s.start(id, supporting(version), func(c *replica.Config) {
				c.Bootstrap, c.Announced = id == "m1", func(state.View, string) uint32 { return 2 }
			})
		}
		first := start("m1", 1)
		first.write(t, put("x", "old"))
		if err := first.halt(); err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"m1", "m2", "m3"} {
			s.members = append(s.members, start(id, 2))
		}
		s.join()
		if err := s.members[2].halt(); err != nil {
			t.Fatal(err)
		}
		s.members = s.members[:2]
		if _, err := s.members[0].RaiseLevel(ctx, 0); err != nil {
			t.Fatal(err)
		}
		s.members[0].write(t, put("x", "new"))
		stopsAsTooOld(t, start("m3", 1), "log entry")
		s.members = append(s.members, start("m3", 2))
		s.levels(2, s.members...)
		sameState(t, s.members...)
	})
}

// The same for one that lacks more than the others have in their logs.
func TestOlderVersionGetsASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, network: newNetwork()}
		defer func() { c.stop() }()
		start := func(id string, version uint32) *member {
			config := replica.Config{
				ID: id, ClusterID: "c", InMemory: true, Bootstrap: id == "m1", Listener: c.network.listen(id), Dial: c.network.dialer(id),
				Timing: replica.Timing{SnapshotInterval: 100 * time.Millisecond, SnapshotThreshold: 16, TrailingLogs: 4},
			}
			supporting(version)(&config)
			return run(t, config)
		}
		for _, id := range []string{"m1", "m2", "m3"} {
			c.members = append(c.members, start(id, 2))
		}
		c.join()
		if err := c.members[2].halt(); err != nil {
			t.Fatal(err)
		}
		c.members = c.members[:2]
		for range 100 {
			c.members[0].write(t, put("x", "new"))
		}
		time.Sleep(time.Second)
		stopsAsTooOld(t, start("m3", 1), "snapshot")
	})
}

// stopsAsTooOld expects that a member ends because of something of a higher level.
func stopsAsTooOld(t *testing.T, m *member, what string) {
	t.Helper()
	select {
	case err := <-m.done:
		if err == nil || !strings.Contains(err.Error(), what) || !strings.Contains(err.Error(), "install muster v2") {
			t.Errorf("the older version ended with %v", err)
		}
	case <-time.After(time.Minute):
		t.Error("the older version goes on")
		_ = m.halt()
	}
}

// A write that arrives while the first leader is elected must not get into the log before the entry
// that sets the level. The race is narrow, so the test starts many clusters.
func TestNewClusterHasTheHighestLevelDespiteEarlyWrites(t *testing.T) {
	const quick = 5 * time.Millisecond
	for range randtest.Iterations(200, 1000) {
		c := &cluster{t: t, network: newNetwork(), timing: replica.Timing{Heartbeat: quick, Election: quick, Lease: quick}}
		c.start(0, true)
		m := c.members[0]
		for !m.IsLeader() {
			runtime.Gosched()
		}
		m.write(t, put("x", "early"))
		level := m.Store().View().Level()
		c.stop()
		if level != state.LevelMax {
			t.Fatalf("the new cluster has feature level %d, want %d", level, state.LevelMax)
		}
	}
}

func TestBeforeRaiseRunsOnlyForARaiseThatCanSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls []uint32
		failure := errors.New("a webhook denied the label")
		s := &secured{cluster: &cluster{t: t, network: newNetwork()}, authority: newAuthority(t), dirs: map[string]string{}}
		defer func() { s.stop() }()
		s.members = append(s.members, s.start("m1", supporting(1), bootstrap))
		s.members[0].write(t, put("x", "old"))
		if err := s.members[0].halt(); err != nil {
			t.Fatal(err)
		}
		s.members[0] = s.start("m1", supporting(2), func(c *replica.Config) {
			c.BeforeRaise = func(_ context.Context, to uint32) error {
				calls = append(calls, to)
				s.members[0].write(t, put("x", "migrated"))
				return failure
			}
		})
		m := s.members[0]
		if _, err := m.RaiseLevel(t.Context(), 3); err == nil || len(calls) > 0 {
			t.Errorf("an unsupported level: calls %v, error %v", calls, err)
		}
		if _, err := m.RaiseLevel(t.Context(), 0); !errors.Is(err, failure) {
			t.Errorf("a failed step: %v", err)
		}
		s.levels(1, m)
		failure = nil
		for range 2 {
			if _, err := m.RaiseLevel(t.Context(), 0); err != nil {
				t.Error(err)
			}
		}
		s.levels(2, m)
		if want := []uint32{2, 2}; !slices.Equal(calls, want) {
			t.Errorf("calls %v, want %v", calls, want)
		}
	})
}
