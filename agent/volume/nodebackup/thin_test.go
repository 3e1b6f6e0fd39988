package nodebackup_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/nodebackup"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/internal/restic/restictest"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// busyNode is an agent with a real snapshot.Manager, on which one pod uses all volumes.
type busyNode struct {
	local directory.Driver
	conn  *grpc.ClientConn
	// trees are those of the last capture.
	trees []snapshot.Tree
}

// newBusyNode returns a node whose pod has a freezer without effect, unless configure sets another.
func newBusyNode(t testing.TB, dir string, configure func(*snapshot.Config)) *busyNode {
	n := &busyNode{local: directory.Driver{Dir: dir}}
	cfg := snapshot.Config{
		Local: n.local, Settle: 10 * time.Millisecond, PauseLimit: time.Minute, Logger: slog.New(slog.DiscardHandler),
		Users:   func(string) ([]string, bool) { return []string{"pod"}, true },
		Freezer: func(context.Context, string) (cgroup.Freezer, error) { return cgroup.Freezer{}, nil },
		Space:   space.New(space.Config{Local: n.local}),
	}
	configure(&cfg)
	manager := snapshot.New(cfg)
	n.conn, _ = connect(t, nodebackup.New(nodebackup.Config{
		Local: n.local,
		Capture: func(ctx context.Context, handles []string, options snapshot.Options) (_ []snapshot.Tree, release func(), err error) {
			n.trees, release, err = manager.CaptureWith(ctx, handles, options)
			return n.trees, release, err
		},
	}))
	return n
}

// leaveFree gives the node a disk with that many bytes for copies.
func leaveFree(c *snapshot.Config, bytes int64) {
	c.Space = space.New(space.Config{Local: c.Local, Disk: func(string) (runtime.Disk, error) {
		copies, _ := safedir.Usage(c.Local.Path(".captures"))
		return runtime.Disk{Capacity: 2 * bytes, Available: bytes - copies.Bytes}, nil
	}})
}

// volume creates a volume whose file "large" has random content, and its repository.
func (n *busyNode) volume(t testing.TB, handle string, size int64, backend restic.Backend) remote.Volume {
	check(t, os.MkdirAll(n.local.Path(handle), 0o755))
	f, err := os.Create(filepath.Join(n.local.Path(handle), "large"))
	check(t, err)
	_, err = io.CopyN(f, rand.NewChaCha8(sha256.Sum256([]byte(handle))), size)
	check(t, errors.Join(err, f.Sync(), f.Close()))
	repo, err := restic.Init(t.Context(), backend, password)
	check(t, err)
	return remote.Volume{Handle: handle, Repository: repo, AllowThin: true}
}

// backUp makes the new snapshots the volumes' parents, and returns the directories of their restores.
func (n *busyNode) backUp(t testing.TB, volumes []remote.Volume) (restored []string) {
	t.Helper()
	for i, result := range remote.Backup(t.Context(), n.conn, volumes, nil) {
		check(t, result.Err)
		if n.trees[i].Describe == nil || result.Unpaused {
			t.Fatalf("the capture is not a consistent thin copy: %+v", n.trees[i])
		}
		volumes[i].Snapshot = result.Snapshot.ID
		dir := t.TempDir()
		check(t, volumes[i].Repository.RestoreTree(t.Context(), result.Snapshot.Tree, dir, func(restic.Progress) {}))
		restored = append(restored, dir)
	}
	return restored
}

// contents describes the content and the hard links of each path.
func contents(t testing.TB, dir string) map[string]string {
	all := map[string]string{}
	check(t, filetree.Walk(t.Context(), dir, func(e filetree.Entry, _ func() (*os.File, error)) error {
		var content []byte
		var err error
		if e.HasContent() {
			content, err = os.ReadFile(filepath.Join(dir, e.Path))
		}
		all[e.Path] = fmt.Sprintf("%d bytes, sum %x, link to %q", e.Size, filetree.Checksum(content), e.LinkTo)
		return err
	}))
	return all
}

// application changes two volumes in steps that depend only on a seed. Its files never exceed 16 MiB in each volume.
type application struct {
	mu     sync.Mutex
	dirs   []string
	random *rand.Rand
	steps  int
}

func newApplication(seed uint64, dirs ...string) *application {
	return &application{dirs: dirs, random: rand.New(rand.NewPCG(seed, 0))}
}

// step changes a file, and then stores the number of steps in both volumes.
func (a *application) step() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.steps++
	err := a.change(a.dirs[a.random.IntN(len(a.dirs))])
	for _, dir := range a.dirs {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, "steps"), []byte(strconv.Itoa(a.steps)), 0o644))
	}
	return err
}

func (a *application) change(dir string) error {
	const maxSize = 4 << 20
	names := []string{"a", "sub/b", "sub/c", "z"}
	a.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	path, other := filepath.Join(dir, names[0]), filepath.Join(dir, names[1])
	if err := os.MkdirAll(filepath.Join(dir, "sub"), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	switch a.random.IntN(12) {
	case 0:
		return f.Truncate(a.random.Int64N(maxSize))
	case 1:
		return os.Rename(path, other)
	case 2:
		_ = os.Remove(other) // It may not exist.
		return os.Link(path, other)
	case 3:
		return os.Remove(path)
	case 4, 5, 6:
		offset := a.random.Int64N(maxSize / 2)
		source := rand.NewChaCha8(sha256.Sum256([]byte(strconv.Itoa(a.steps))))
		_, err = io.CopyN(io.NewOffsetWriter(f, offset), source, a.random.Int64N(maxSize-offset))
	default: // These bytes often change back.
		_, err = f.WriteAt([]byte{byte(a.random.IntN(2))}, a.random.Int64N(3)<<20)
	}
	return err
}

func TestThinBackupsShowOneInstant(t *testing.T) {
	seed := randtest.Seed(t)
	dir := t.TempDir()
	app := newApplication(seed, filepath.Join(dir, "a"), filepath.Join(dir, "b"))
	// The application runs during every upload, and just before and after the pause.
	run := func() {
		if err := app.step(); err != nil {
			t.Error(err)
		}
	}
	n := newBusyNode(t, dir, func(c *snapshot.Config) {
		leaveFree(c, 60<<20)
		c.Users = func(string) ([]string, bool) { run(); return []string{"pod"}, true }
	})
	backends := []*restictest.Memory{restictest.NewMemory(), restictest.NewMemory()}
	volumes := []remote.Volume{n.volume(t, "a", 64<<20, backends[0]), n.volume(t, "b", 1<<20, backends[1])}
	for _, backend := range backends {
		backend.Before = func(operation, _ string) error {
			if operation == "save" {
				run()
			}
			return nil
		}
	}
	replay := newApplication(seed, t.TempDir(), t.TempDir())
	for i, v := range volumes {
		check(t, os.CopyFS(replay.dirs[i], os.DirFS(n.local.Path(v.Handle))))
	}
	run()
	for round := range randtest.Iterations(5, 40) {
		restored := n.backUp(t, volumes)
		text, err := os.ReadFile(filepath.Join(restored[0], "steps"))
		check(t, err)
		steps, err := strconv.Atoi(string(text))
		check(t, err)
		for replay.steps < steps {
			check(t, replay.step())
		}
		for i := range restored {
			if got, want := contents(t, restored[i]), contents(t, replay.dirs[i]); !maps.Equal(got, want) {
				t.Fatalf("backup %d of volume %d is not the state after %d steps:\n got %v\nwant %v", round, i, steps, got, want)
			}
			check(t, os.RemoveAll(restored[i]))
		}
	}
}

func TestThinBackupNeedsTheServersPermission(t *testing.T) {
	n := newBusyNode(t, t.TempDir(), func(c *snapshot.Config) { leaveFree(c, 1<<20) })
	v := n.volume(t, "a", 2<<20, restictest.NewMemory())
	v.AllowThin = false
	if err := remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Err; err == nil {
		t.Error("the node has sent a thin backup")
	}
}

func TestBusyVolumeIsBackedUpWithoutAPause(t *testing.T) {
	for name, free := range map[string]int64{"thin": 1 << 20, "full": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			n := newBusyNode(t, t.TempDir(), func(c *snapshot.Config) {
				leaveFree(c, free)
				c.Settle = time.Hour // The files never seem unchanged.
				c.PauseLimit = time.Nanosecond
			})
			v := n.volume(t, "a", 2<<20, restictest.NewMemory())
			if err := remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Err; !errors.Is(err, remote.ErrTooBusy) {
				t.Fatalf("with a pause: %v", err)
			}
			v.SkipPause = true
			result := remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0]
			check(t, result.Err)
			restored := t.TempDir()
			check(t, v.Repository.RestoreTree(t.Context(), result.Snapshot.Tree, restored, func(restic.Progress) {}))
			if !result.Unpaused || !maps.Equal(contents(t, restored), contents(t, n.local.Path("a"))) {
				t.Errorf("Backup = %+v, and restores %v", result, contents(t, restored))
			}
		})
	}
}
