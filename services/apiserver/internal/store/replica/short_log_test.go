package replica_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// trio starts three members, of which the first leads.
func (s *secured) trio() {
	for i := range 3 {
		s.members = append(s.members, s.start(fmt.Sprintf("m%d", i+1), func(c *replica.Config) { c.Bootstrap = i == 0 }))
	}
	s.join()
	time.Sleep(5 * time.Second) // until all vote
	s.members[0].write(s.t, put("secret", password))
}

// rotate has members replace their keys, which leaves them logs of a few entries.
func (s *secured) rotate(members ...*member) {
	s.t.Helper()
	rotation, err := members[0].RotateKeys(context.Background())
	if err != nil {
		s.t.Fatal(err)
	}
	s.encrypted(rotation, members...)
}

// catchesUp checks that a member gets what the leader has.
func (s *secured) catchesUp(m, leader *member) {
	s.t.Helper()
	leader.write(s.t, put("last", "word"))
	for end := time.Now().Add(time.Minute); value(m.Store().View(), "last") == ""; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Errorf("%s stays at entry %d, the leader is at %d", m.id, m.Store().View().Index(), leader.Store().View().Index())
			return
		}
	}
}

// A leader goes back by an entry for each append that a follower refuses, and so is soon before
// the beginning of a log that was cut for a new key. If that is its own, too, it sends a snapshot
// that ends before the follower's log does.
func TestRefusedAppendsAfterANewKey(t *testing.T) {
	for name, all := range map[string]bool{"of the follower": false, "of all": true} {
		t.Run(name, func(t *testing.T) {
			encrypting(t, func(s *secured) {
				defer s.stop()
				s.shortenLogs(all)
				s.refuseAppends(2 * time.Second)
				s.catchesUp(s.members[1], s.members[0])
			})
		})
	}
}

// The follower accepts that snapshot each time, so Raft alone would send it many times a second.
// The pauses are bounded: the follower catches up soon, however long its disk was full.
func TestSnapshotIsRepeatedWithPauses(t *testing.T) {
	encrypting(t, func(s *secured) {
		defer s.stop()
		var log snapshotsSent
		s.shortenLogs(true, func(c *replica.Config) {
			c.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		})
		s.refuseAppends(time.Minute)
		if n := log.Load(); n < 10 || n > 15 { // 8 in the first 13 s, then one in 10 s
			s.t.Errorf("the snapshot was sent %d times in a minute", n)
		}
		freed := time.Now()
		s.catchesUp(s.members[1], s.members[0])
		if time.Since(freed) > 12*time.Second {
			s.t.Errorf("m2 caught up after %v", time.Since(freed))
		}
	})
}

// snapshotsSent counts them in what a leader logs.
type snapshotsSent struct{ atomic.Int64 }

func (n *snapshotsSent) Write(line []byte) (int, error) {
	n.Add(int64(bytes.Count(line, []byte("installing snapshot on"))))
	return len(line), nil
}

// shortenLogs starts three members and has m2 get a new key, or all. Then the leader, m1, is
// started again with some changes.
func (s *secured) shortenLogs(all bool, changes ...func(*replica.Config)) {
	s.trio()
	file := keyFile(s.t)
	wrapped := func(c *replica.Config) { c.KeyFiles.Key = file }
	s.encrypted(0, s.restart(1, wrapped))
	if all {
		s.rotate(s.members...)
		s.restart(0, changes...).read(s.t, "") // it has no entries in memory then
		time.Sleep(5 * time.Second)            // until all have called each other again
		if leader := s.leader(s.members...); leader.id != "m1" {
			if _, err := leader.TransferLeadership(context.Background(), "m1"); err != nil {
				s.t.Fatal(err)
			}
		}
	}
	s.members[0].write(s.t, put("more", "than the snapshot"))
	s.restart(1, wrapped).read(s.t, "") // nor has this one
}

// refuseAppends has the disk of m2 full for some time.
func (s *secured) refuseAppends(lasting time.Duration) {
	full := s.dirs["m2"]
	failpoint.Intercept("replica/log/append", func(path string) error {
		if strings.HasPrefix(path, full) {
			return replica.ErrDiskFull
		}
		return nil
	})
	defer failpoint.Intercept("", nil)
	s.members[0].write(s.t, put("refused", "by m2"))
	time.Sleep(lasting)
}
