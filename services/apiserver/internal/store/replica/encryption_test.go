package replica_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	wal "github.com/hashicorp/raft-wal"

	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/diskscan"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const password = "the-password-of-the-database"

// encrypting runs a test in virtual time, with segments that are quick to search.
func encrypting(t *testing.T, test func(s *secured)) {
	size := wal.DefaultSegmentSize
	wal.DefaultSegmentSize = 256 << 10
	defer func() { wal.DefaultSegmentSize = size }()
	synctest.Test(t, func(t *testing.T) {
		test(&secured{cluster: &cluster{t: t, network: newNetwork()}, authority: newAuthority(t), dirs: map[string]string{}})
	})
}

func snapshotting(c *replica.Config) {
	c.Timing = replica.Timing{SnapshotInterval: 100 * time.Millisecond, SnapshotThreshold: 4, TrailingLogs: 2}
}

// encrypted waits until all that members hold is encrypted with a key for a request, and looks
// for the password in their files.
func (s *secured) encrypted(rotation uint64, members ...*member) {
	s.t.Helper()
	for _, m := range members {
		for end := time.Now().Add(time.Minute); m.Disk().GetState() != encryptionv1.State_STATE_ENCRYPTED || m.Disk().GetRotation() < rotation; {
			if time.Now().After(end) {
				s.t.Fatalf("not encrypted: %v", m.Disk())
			}
			time.Sleep(50 * time.Millisecond)
		}
		if found := diskscan.Search(s.t, s.dirs[m.id], password); len(found) > 0 {
			s.t.Errorf("%s has the password in %v", m.id, found)
		}
		if got := m.read(s.t, "secret"); got != password {
			s.t.Errorf("%s reads %q", m.id, got)
		}
	}
}

// restart starts a member again.
func (s *secured) restart(i int, changes ...func(*replica.Config)) *member {
	s.t.Helper()
	if err := s.members[i].halt(); err != nil {
		s.t.Fatal(err)
	}
	s.members[i] = s.start(s.members[i].id, changes...)
	return s.members[i]
}

// refusal returns why a stopped member does not start.
func (s *secured) refusal(id string, files keyring.Files) error {
	config := s.stopped(id)
	config.Listener, config.KeyFiles = s.network.listen(id), files
	return reopen(s.t, config)
}

// What was stored at level 1 goes from the disks of the leader, a follower, a member that never
// votes and one that was off, while others write.
func TestRaisingTheLevelLeavesNothingInTheClear(t *testing.T) {
	encrypting(t, func(s *secured) {
		t := s.t
		for i := range 3 {
			s.members = append(s.members, s.start(fmt.Sprintf("m%d", i+1), supporting(1), snapshotting, func(c *replica.Config) { c.Bootstrap = i == 0 }))
		}
		s.join()
		nonVoter := func(c *replica.Config) { c.NonVoter = true }
		s.members = append(s.members, s.start("m4", supporting(1), snapshotting, nonVoter))
		if err := s.members[0].AddNonvoter(context.Background(), "m4", "m4"); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			s.members[0].write(t, create("secret", password))
			time.Sleep(100 * time.Millisecond)
		}
		announced := func(c *replica.Config) { c.Announced = func(state.View, string) uint32 { return 2 } }
		for i := range s.members {
			m := s.restart(i, announced, func(c *replica.Config) { c.NonVoter = i == 3 })
			m.read(t, "")
			if found := strings.Join(diskscan.Search(t, s.dirs[m.id], password), " "); !strings.Contains(found, ".wal") || !strings.Contains(found, "state.snap") {
				t.Errorf("at level 1 %s has the password only in %q", m.id, found)
			}
			if m.Disk().GetState() != encryptionv1.State_STATE_OFF {
				t.Errorf("at level 1 %s is %v", m.id, m.Disk())
			}
		}
		if err := s.members[2].halt(); err != nil {
			t.Fatal(err)
		}
		stop := writing(t, s.members[1])
		if _, err := s.members[0].RaiseLevel(context.Background(), 2); err != nil {
			t.Fatal(err)
		}
		s.encrypted(0, s.members[0], s.members[1], s.members[3])
		stop()
		s.members[2] = s.start("m3")
		s.encrypted(0, s.members[2])
		for i := range s.members {
			s.encrypted(0, s.restart(i, func(c *replica.Config) { c.NonVoter = i == 3 }))
		}
		sameState(t, s.members...)
		s.stop()
	})
}

// writing has a member write until the function that it returns is called. No write may fail.
func writing(t testing.TB, m *member) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if _, err := m.Apply(context.Background(), put(fmt.Sprint("load", i), password)); err != nil {
				t.Errorf("write: %v", err)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	return func() { cancel(); writer.Wait() }
}

// A member that joins has its key before it stores anything, whether it gets entries or a snapshot.
// Else it would have had to remove older data, by a snapshot of its own.
func TestJoiningWritesNothingInTheClear(t *testing.T) {
	for snapshots, timing := range []func(*replica.Config){func(*replica.Config) {}, snapshotting} {
		encrypting(t, func(s *secured) {
			s.members = append(s.members, s.start("m1", bootstrap, timing))
			for range 10 {
				s.members[0].write(s.t, create("secret", password))
				time.Sleep(100 * time.Millisecond)
			}
			s.restart(0).read(s.t, "")
			s.members = append(s.members, s.start("m2"))
			s.join()
			s.encrypted(0, s.members...)
			segments := find(s.t, s.dirs["m2"], "*.wal")
			if taken, _ := os.ReadDir(filepath.Join(s.dirs["m2"], "snapshots")); len(taken) != snapshots || len(segments) != 1 || (snapshots > 0 && !sameSnapshot(s, taken[0].Name())) {
				s.t.Errorf("m2 has the snapshots %v and the segments %v, want %d of the leader and 1", taken, segments, snapshots)
			}
			s.stop()
		})
	}
}

// sameSnapshot tells whether m1 has a snapshot of the same term and entry.
func sameSnapshot(s *secured, name string) bool {
	found, _ := filepath.Glob(filepath.Join(s.dirs["m1"], "snapshots", name[:strings.LastIndex(name, "-")]+"-*"))
	return len(found) > 0
}

// After a rotation no file names the old key, as all that is encrypted with it does. A member
// that was off follows.
func TestRotateKeys(t *testing.T) {
	encrypting(t, func(s *secured) {
		t := s.t
		s = newSecured(t.(*testing.T))
		s.members[0].write(t, put("secret", password))
		for range 2 { // the second time there are snapshots, too
			s.encrypted(0, s.members...)
			before := s.members[0].Disks(context.Background())
			for _, disk := range before {
				if !s.names(disk) {
					t.Fatalf("no file names the key of %v", disk)
				}
			}
			if err := s.members[2].halt(); err != nil {
				t.Fatal(err)
			}
			rotation, err := s.members[1].RotateKeys(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			s.encrypted(rotation, s.members[:2]...)
			if off := s.members[0].Disks(context.Background())[2]; off.GetState() != encryptionv1.State_STATE_UNREACHABLE {
				t.Errorf("the member that is off is %v", off)
			}
			s.members[2] = s.start("m3")
			s.encrypted(rotation, s.members[2])
			for i, disk := range before {
				if s.names(disk) {
					t.Errorf("a file names the old key of %v", disk)
				}
				s.restart(i).read(t, "")
			}
			time.Sleep(time.Second) // until all have called each other again
		}
		sameState(t, s.members...)
		s.stop()
	})
}

// names tells whether a file of a member holds the ID of a key.
func (s *secured) names(disk *encryptionv1.Disk) bool {
	var id []byte
	if _, err := fmt.Sscanf(disk.GetKey(), "%x", &id); err != nil {
		s.t.Fatalf("%v: %v", disk, err)
	}
	return len(diskscan.Search(s.t, s.dirs[disk.GetServer()], string(id))) > 0
}

func keyFile(t testing.TB) string {
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(rand.Text()+rand.Text()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A key file is added, changed and removed. Each time the key is replaced, and without the file
// the member neither starts nor is recovered.
func TestKeyFile(t *testing.T) {
	encrypting(t, func(s *secured) {
		t, first, second := s.t, keyFile(s.t), keyFile(s.t)
		s.members = append(s.members, s.start("m1", bootstrap))
		s.members[0].write(t, put("secret", password))
		for _, files := range []keyring.Files{{Key: first}, {Key: second, Previous: first}, {Previous: second}} {
			before := s.members[0].Disk()
			s.encrypted(0, s.restart(0, func(c *replica.Config) { c.KeyFiles = files }))
			if now := s.members[0].Disk(); s.names(before) || now.GetKeyFile() != files.Key {
				t.Errorf("with %+v it is %v, and a file names the key of %v", files, now, before)
			}
			s.stop()
			for _, wrong := range []keyring.Files{{}, {Key: keyFile(t)}, {Key: first + ".gone"}, {Previous: keyFile(t)}} {
				if files.Key == "" {
					break
				}
				if err := s.refusal("m1", wrong); !errors.Is(err, replica.ErrKey) || errors.Is(err, replica.ErrDamaged) {
					t.Errorf("wrapped by %s, opened with %+v: %v", files.Key, wrong, err)
				}
			}
			config := s.stopped("m1")
			if _, err := replica.Inspect(config); errors.Is(err, replica.ErrKey) != (files.Key != "") {
				t.Errorf("wrapped by %q, inspected without a key file: %v", files.Key, err)
			}
			config.KeyFiles.Key = files.Key
			time.Sleep(time.Second) // snapshots are named by the time
			if _, err := replica.Recover(config, filepath.Join(t.TempDir(), "copy")); err != nil {
				t.Fatal(err)
			}
			s.members[0] = s.start("m1", func(c *replica.Config) { c.KeyFiles.Key = files.Key })
			s.encrypted(0, s.members...)
		}
		s.stop()
	})
}

// Keys that are gone, or another member's, are no damage, and no new key hides their loss.
func TestMissingKeysAreNoDamage(t *testing.T) {
	for _, timing := range []func(*replica.Config){func(*replica.Config) {}, snapshotting} {
		encrypting(t, func(s *secured) {
			for _, id := range []string{"m1", "m2"} {
				s.members = append(s.members, s.start(id, bootstrap, timing))
				for range 10 {
					s.members[len(s.members)-1].write(s.t, create("secret", password))
					time.Sleep(100 * time.Millisecond)
				}
			}
			s.stop()
			path := filepath.Join(s.dirs["m1"], "keys.json")
			refused := func(what string, want, not error) {
				if err := s.refusal("m1", keyring.Files{}); !errors.Is(err, want) || errors.Is(err, not) || !strings.Contains(err.Error(), path) {
					s.t.Errorf("%s: opened with %v", what, err)
				}
			}
			flip(s.t, path, 60)
			refused("damaged keys", replica.ErrDamaged, replica.ErrKey)
			if err := os.Remove(path); err != nil {
				s.t.Fatal(err)
			}
			refused("no keys", replica.ErrKey, replica.ErrDamaged)
			if err := os.Link(filepath.Join(s.dirs["m2"], "keys.json"), path); err != nil {
				s.t.Fatal(err)
			}
			refused("another member's keys", replica.ErrKey, replica.ErrDamaged)
		})
	}
}
