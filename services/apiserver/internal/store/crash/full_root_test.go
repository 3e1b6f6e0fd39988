//go:build root

package crash_test

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// diskSize is what the disk of a member holds, in bytes: a few segments.
const diskSize = 320 << 20

// tight is less than what is kept for what goes on without writes.
const tight = 50 << 20

// ownDisk gives a member a file system of its own.
func ownDisk(t *testing.T) func(*process) {
	return func(p *process) {
		p.config.Segment = 0 // what takes the most room at once
		if err := os.Mkdir(p.config.Dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := syscall.Mount("crash", p.config.Dir, "tmpfs", 0, "size="+strconv.Itoa(diskSize)); err != nil {
			t.Fatalf("mount a file system for %s (this needs root): %v", p.config.ID, err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(p.config.Dir, syscall.MNT_DETACH) })
	}
}

func ballast(p *process) string { return filepath.Join(p.config.Dir, "ballast") }

// stuff fills a member's disk until so many bytes are left.
func (c *cluster) stuff(p *process, leave int64) {
	c.t.Helper()
	file, err := os.OpenFile(ballast(p), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer file.Close()
	size := int64(0)
	for step := int64(diskSize); step >= 4096; { // the member takes some meanwhile
		var stat syscall.Statfs_t
		if err := syscall.Statfs(p.config.Dir, &stat); err != nil {
			c.t.Fatal(err)
		}
		step = min(step, int64(stat.Bavail)*stat.Bsize-leave)
		switch err := syscall.Fallocate(int(file.Fd()), 0, size, max(step, 1)); {
		case err == nil:
			size += step
		case errors.Is(err, syscall.ENOSPC):
			step /= 2
		default:
			c.t.Fatal(err)
		}
	}
}

// dropBallast lets another program take the space that a member with a full disk has reserved for snapshots.
func (c *cluster) dropBallast(p *process) {
	c.t.Helper()
	if err := os.Rename(filepath.Join(p.config.Dir, datadir.BallastFile), ballast(p)+".taken"); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) relieve(p *process) {
	c.t.Helper()
	if err := os.Remove(ballast(p)); err != nil {
		c.t.Fatal(err)
	}
}

// goesOn checks that writes by a member succeed.
func (c *cluster) goesOn(p *process) {
	c.t.Helper()
	poll.True(c.t, "writes by "+p.config.ID+" go on", func() bool { return c.history.write(p) == nil })
	for range 20 {
		if err := c.history.write(p); err != nil {
			c.t.Errorf("a write by %s failed: %v", p.config.ID, err)
		}
	}
}

// grow creates a large entry, and deletes it again.
func (c *cluster) grow(p *process) error {
	keys := []string{"b" + strconv.Itoa(c.random.Int())}
	_, err := p.tell(order{Do: "fill", Keys: keys})
	if err == nil {
		c.must(p.tell(order{Do: "delete", Keys: keys}))
	}
	return err
}

// accepts checks that a member accepts large entries again.
func (c *cluster) accepts(p *process) {
	c.t.Helper()
	poll.NoError(c.t, func() error { return c.grow(p) })
	c.goesOn(p)
}

// refuses checks that a member rejects large entries because the disks of some members are full, and that reads and
// deletions continue there, also when they share a batch with a large entry.
func (c *cluster) refuses(p *process, on ...*process) {
	c.t.Helper()
	var err error
	poll.True(c.t, p.config.ID+" rejects large entries", func() bool {
		err = c.grow(p)
		return err != nil && strings.Contains(err.Error(), "disk is full")
	})
	for _, full := range on {
		if !strings.Contains(err.Error(), full.config.ID) || !strings.Contains(err.Error(), "free space there") {
			c.t.Errorf("the refusal does not say what to do about %s: %v", full.config.ID, err)
		}
	}
	c.must(p.tell(order{Do: "dump"}))
	for range 5 {
		var deletion sync.WaitGroup
		deletion.Go(func() {
			if _, err := p.tell(order{Do: "delete", Keys: []string{"b-absent"}}); err != nil {
				c.t.Errorf("a deletion by %s: %v", p.config.ID, err)
			}
		})
		if c.grow(p) == nil {
			c.t.Errorf("%s accepted a large entry", p.config.ID)
		}
		deletion.Wait()
	}
}

// The disk of the leader fills, and then that of the next one; there is room again
// on one of them. Nobody is started again.
func TestDisksFill(t *testing.T) {
	c := newCluster(t, 3, ownDisk(t))
	stop := c.load()
	first, _ := c.leader()
	c.stuff(first, tight)
	var second *process
	poll.True(c.t, "leadership moves to a member with room", func() bool {
		second, _ = c.leader()
		return second != first
	})
	for _, p := range c.members {
		c.goesOn(p)
	}
	c.stuff(second, tight)
	for _, p := range c.members {
		c.refuses(p, first, second)
	}
	c.relieve(first)
	for _, p := range c.members {
		c.accepts(p)
	}
	c.relieve(second)
	stop()
	c.check()
}

// A follower's disk is full, to its last byte or so far that its log can begin no
// segment, and it cannot take a snapshot, while the others write more than its reserve
// holds; it catches up when there is room.
func TestFollowerWithoutRoom(t *testing.T) {
	for _, left := range []int64{0, 8 << 20} {
		c := newCluster(t, 3, ownDisk(t))
		stop := c.load()
		leader, full := c.leader()
		c.stuff(full, left)
		c.dropBallast(full)
		for n := range 340 {
			c.must(leader.tell(order{Do: "fill", Keys: []string{"b" + strconv.Itoa(n%4)}}))
		}
		c.goesOn(leader)
		if log, err := os.ReadFile(full.log); left == 0 && !strings.Contains(string(log), "disk is full: append to log") {
			t.Errorf("%s had room for all (%v)", full.config.ID, err)
		}
		c.relieve(full)
		c.goesOn(full)
		stop()
		c.check()
	}
}

// The disk of a member alone is full to its last byte: it is read from, and
// accepts large entries when there is room. It may also be killed meanwhile.
func TestSingleMemberWithFullDisk(t *testing.T) {
	c := newCluster(t, 1, ownDisk(t))
	alone := c.members[0]
	for n := range 200 {
		c.must(alone.tell(order{Do: "fill", Keys: []string{"b" + strconv.Itoa(n%4)}}))
	}
	stop := c.load()
	c.goesOn(alone)
	c.stuff(alone, 0)
	c.refuses(alone, alone)
	c.relieve(alone)
	c.accepts(alone)
	c.stuff(alone, 0)
	c.refuses(alone, alone)
	alone.kill()
	alone.start(t, "")
	c.ready(alone)
	c.refuses(alone, alone)
	c.relieve(alone)
	c.accepts(alone)
	stop()
	c.check()
}

// fullMember starts a sole member with the log of a real server, stores the large entry b0, and fills the member's disk.
func fullMember(t *testing.T) (*cluster, *process) {
	c := newCluster(t, 1, ownDisk(t), func(p *process) { p.config.LongLog = true })
	alone := c.members[0]
	c.must(alone.tell(order{Do: "fill", Keys: []string{"b0"}}))
	c.stuff(alone, 0)
	c.refuses(alone, alone)
	return c, alone
}

// Routine writes pass through the reserve several times, and a compacted segment becomes the next spare.
func TestLogReusesItsReserve(t *testing.T) {
	c, alone := fullMember(t)
	for n := range 800 {
		poll.NoError(t, func() error { // The writes may be ahead of the compaction.
			_, err := alone.tell(order{Do: "fill", Keys: []string{"b0"}})
			return err
		})
		if n == 400 {
			alone.kill()
			alone.start(t, "")
			c.ready(alone)
		}
	}
	poll.NoError(t, func() error {
		_, err := os.Stat(filepath.Join(alone.config.Dir, datadir.LogDir, "spare"))
		return err
	})
	c.refuses(alone, alone)
	c.check()
}

// Without snapshots nothing is compacted, so routine writes must stop before the reserve ends.
func TestDeletionsOutlastRoutineWrites(t *testing.T) {
	c, alone := fullMember(t)
	c.dropBallast(alone)
	var err error
	for n := 0; err == nil && n < 1000; n++ {
		_, err = alone.tell(order{Do: "fill", Keys: []string{"b0"}})
	}
	if err == nil || !strings.Contains(err.Error(), "kept for deletions") {
		t.Fatalf("the routine writes ended with: %v", err)
	}
	alone.kill()
	alone.start(t, "")
	c.ready(alone)
	c.must(alone.tell(order{Do: "delete", Keys: []string{"b0"}}))
	c.check()
}
