package archive_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/logs/archive"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

func all(namespace string) *logsv1.Query { return &logsv1.Query{Namespace: namespace} }

func TestRotatedFilesOutliveTheWritersLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, archive.DefaultMaxBytes)
		n.run()
		p := n.pod("shop", "web-1")
		for i := range 8 {
			n.log(p, strconv.Itoa(i))
			n.rotate(p)
			time.Sleep(time.Minute)
		}
		n.expect(all("shop"), "0 1 2 3 4 5 6 7")
		n.delete(p)
		time.Sleep(time.Minute)
		n.expect(all("shop"), "0 1 2 3 4 5 6 7")
		if packed, raw := n.archived("*/*/*.zst"), n.archived("*/*/*.log"); len(packed) != 8 || len(raw) != 0 {
			t.Errorf("the archive has %q and %q", packed, raw)
		}
	})
}

func TestCrashAtEachStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, archive.DefaultMaxBytes)
		p, q := n.pod("shop", "web-1"), &logsv1.Query{Namespace: "shop", WorkloadKind: "Deployment", Workload: "web"}
		n.log(p, "a", "b")
		n.restart() // The pod is deleted while the agent is stopped.
		n.expect(q, "a b")
		n.Keep(key(p), "", 0)
		n.restart() // before the live files are removed
		n.expect(q, "a b")
		n.check(n.live.Remove(string(p.UID)))
		raw := n.archived("*/*/*.log")[0]
		content, err := os.ReadFile(raw)
		n.check(err)
		n.restart() // before compression
		n.run()
		time.Sleep(time.Second)
		n.restart()
		n.check(os.WriteFile(raw, content, 0o600)) // before the raw file is removed
		n.expect(q, "a b")
		n.run()
		time.Sleep(time.Second)
		n.expect(q, "a b")
		if files := n.archived("*/*/main*"); len(files) != 1 || filepath.Ext(files[0]) != ".zst" {
			t.Errorf("the archive has %q", files)
		}
	})
}

func TestNoisyNamespaceLosesOnlyItsOwnLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 200 << 10
		n := newNode(t, limit)
		n.run()
		quiet := n.pod("quiet", "web-1")
		n.log(quiet, "oldest")
		n.delete(quiet)
		for i := range 40 {
			p := n.pod("noisy", "web-"+strconv.Itoa(i))
			lines := []string{"pod" + strconv.Itoa(i)}
			for range 1000 {
				lines = append(lines, rand.Text())
			}
			n.log(p, lines...)
			n.delete(p)
			time.Sleep(time.Second)
		}
		n.expect(all("quiet"), "oldest")
		n.expect(&logsv1.Query{Namespace: "noisy", Pattern: "^pod(0|39)$"}, "pod39")
		var used int64
		for _, path := range n.archived("*/*/*") {
			info, err := os.Stat(path)
			n.check(err)
			used += info.Size()
		}
		if used > limit {
			t.Errorf("the archive has %d bytes", used)
		}
	})
}

func TestArchiveStopsGrowingWhileTheDiskIsLowOnSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var low atomic.Bool
		n := newNode(t, archive.DefaultMaxBytes)
		n.cfg.LowOnSpace = func(context.Context) bool { return low.Load() }
		n.restart()
		dir := filepath.Join(n.cfg.Dir, "v1", "shop", "gone")
		n.check(os.MkdirAll(dir, 0o700))
		for i := range 4 { // 128 MiB in sparse files
			path := filepath.Join(dir, fmt.Sprintf("main.%d.0.%d.zst", i, time.Now().UnixNano()-10+int64(i)))
			n.check(os.WriteFile(path, nil, 0o600))
			n.check(os.Truncate(path, 32<<20))
		}
		n.run()
		for i, step := range []struct {
			low     bool
			wantOld int
		}{{false, 4}, {true, 3}, {true, 3}} {
			low.Store(step.low)
			p := n.pod("shop", "web-"+strconv.Itoa(i))
			lines := []string{strconv.Itoa(i)}
			for range 5000 {
				lines = append(lines, rand.Text())
			}
			n.log(p, lines...)
			n.delete(p)
			time.Sleep(time.Second)
			if old := n.archived("shop/gone/*.zst"); len(old) != step.wantOld {
				t.Errorf("step %d: the archive has %q", i, old)
			}
		}
		n.expect(&logsv1.Query{Namespace: "shop", Pattern: "^.$"}, "0 1 2")
	})
}

func TestRetentionReleaseAndDisabling(t *testing.T) {
	for name, drop := range map[string]func(*node){
		"retention": func(*node) { time.Sleep(3 * time.Hour) },
		"release":   func(n *node) { n.check(n.Release()) },
		"disabled":  func(n *node) { n.cfg.MaxBytes = 0; n.restart(); n.run(); synctest.Wait() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, archive.DefaultMaxBytes)
				n.cfg.Retention = time.Hour
				n.restart()
				n.run()
				running, deleted := n.pod("shop", "web-1"), n.pod("shop", "web-2")
				n.log(running, "running")
				n.log(deleted, "deleted")
				n.delete(deleted)
				time.Sleep(time.Minute)
				n.expect(all("shop"), "running deleted")
				drop(n)
				n.Observe(nil, running)
				n.expect(all("shop"), "running")
				if left := n.archived("*/*web-2"); len(left) > 0 {
					t.Errorf("the archive still has %q", left)
				}
			})
		})
	}
}

func TestClockJumpErasesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var skew atomic.Int64
		n := newNode(t, archive.DefaultMaxBytes)
		n.cfg.Now = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
		n.restart()
		n.run()
		time.Sleep(7 * time.Hour)
		before, during := n.pod("shop", "web-1"), n.pod("shop", "web-2")
		n.log(before, "before")
		n.delete(before)
		skew.Store(int64(1000 * 24 * time.Hour))
		time.Sleep(2 * time.Hour)
		n.log(during, "during")
		n.delete(during)
		n.restart()
		n.run()
		time.Sleep(2 * time.Hour)
		n.expect(all("shop"), "before during")
	})
}

func TestCompressionIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, archive.DefaultMaxBytes)
		p := n.pod("shop", "web-1")
		for range 3 {
			n.log(p, strings.Fields(strings.Repeat(strings.Repeat("x", 8<<10)+" ", 512))...) // 4 MiB
			n.rotate(p)
		}
		n.delete(p)
		n.run()
		time.Sleep(1500 * time.Millisecond)
		if packed := n.archived("*/*/*.zst"); len(packed) != 2 {
			t.Errorf("%d files of 4 MiB were compressed in 1.5 seconds", len(packed))
		}
	})
}

func TestOnlyRegularFilesAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, archive.DefaultMaxBytes)
		mine, other := n.pod("shop", "web-1"), n.pod("bank", "web-1")
		n.log(mine, "mine")
		n.log(other, "other")
		n.check(os.Symlink(n.live.Path(key(other), "main", 0), n.live.Path(key(mine), "main", 1)))
		n.check(syscall.Mkfifo(n.live.Path(key(mine), "main", 2), 0o600))
		n.expect(all("shop"), "mine")
		n.delete(mine)
		n.expect(all("shop"), "mine")
	})
}
