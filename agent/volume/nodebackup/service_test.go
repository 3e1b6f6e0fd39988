package nodebackup_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/nodebackup"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/internal/restic/restictest"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

const password = "RANDOM"

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t testing.TB, service volumev1.NodeBackupServiceServer) (*grpc.ClientConn, *grpc.Server) {
	listener, server := bufconn.Listen(1<<20), grpc.NewServer(grpc.WaitForHandlers(true))
	volumev1.RegisterNodeBackupServiceServer(server, service)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn, server
}

// node is an agent whose volumes are at rest.
type node struct {
	service     *nodebackup.Service
	local       directory.Driver
	conn        *grpc.ClientConn
	server      *grpc.Server
	captureTime time.Duration
	released    chan struct{}
	pods        []*corev1.Pod
}

func newNode(t testing.TB) *node {
	n := &node{local: directory.Driver{Dir: t.TempDir()}, released: make(chan struct{}, 100)}
	n.service = nodebackup.New(nodebackup.Config{
		Local: n.local, InUse: func(handle string) bool { return handle == "mounted" },
		Host:   nodebackup.Host{DataDir: n.local.Dir, Pods: func() []*corev1.Pod { return n.pods }, MayBeRunning: func(string) bool { return true }},
		Resume: space.New(space.Config{Local: n.local}).Resume,
		Intact: func(handle string) error {
			if handle == "replaced" {
				return driver.ErrLost
			}
			return nil
		},
		Capture: func(_ context.Context, handles []string, options snapshot.Options) (trees []snapshot.Tree, release func(), err error) {
			time.Sleep(n.captureTime)
			for _, handle := range handles {
				trees = append(trees, snapshot.Tree{Handle: handle, Dir: cmp.Or(options.HostDirs[handle].Resolved, n.local.Path(handle))})
			}
			return trees, func() { n.released <- struct{}{} }, nil
		},
	})
	n.conn, n.server = connect(t, n.service)
	return n
}

// volume creates a volume with one file, unless size is 0, and its repository.
func (n *node) volume(t testing.TB, handle string, size int, backend restic.Backend) (v remote.Volume, content []byte) {
	content = make([]byte, size)
	if size > 0 {
		_, _ = rand.NewChaCha8([32]byte{}).Read(content)
		check(t, os.Mkdir(n.local.Path(handle), 0o755))
		check(t, os.WriteFile(filepath.Join(n.local.Path(handle), "file"), content, 0o644))
	}
	repo, err := restic.Init(t.Context(), backend, password)
	check(t, err)
	return remote.Volume{Handle: handle, Repository: repo}, content
}

func failing(operation string, err error) *restictest.Memory {
	m := restictest.NewMemory()
	m.Before = func(op, name string) error {
		if op == operation && strings.HasPrefix(name, "data/") {
			return err
		}
		return nil
	}
	return m
}

func TestBackupAndRestore(t *testing.T) {
	n, errFull := newNode(t), errors.New("the destination is full")
	full, _ := n.volume(t, "full", 12<<20, failing("save", errFull))
	unused, _ := n.volume(t, "unused", 0, restictest.NewMemory())
	good, content := n.volume(t, "good", 12<<20, restictest.NewMemory())
	results := remote.Backup(t.Context(), n.conn, []remote.Volume{full, unused, good}, nil)
	if !errors.Is(results[0].Err, errFull) || !errors.Is(results[1].Err, remote.ErrNoData) || results[2].Err != nil || results[2].Total.Bytes != 12<<20 {
		t.Fatalf("Backup = %+v", results)
	}
	<-n.released
	good.Snapshot = results[2].Snapshot.ID
	if again := remote.Backup(t.Context(), n.conn, []remote.Volume{good}, nil)[0]; again.Err != nil || again.Total.Added != 0 || again.Snapshot.Parent != good.Snapshot {
		t.Errorf("the second Backup = %+v", again)
	}
	if err := remote.Restore(t.Context(), n.conn, good, 1<<30, nil); !errors.Is(err, remote.ErrHasData) {
		t.Errorf("Restore over data = %v", err)
	}
	for handle, want := range map[string]bool{"good": true, "unused": false} {
		if has, err := remote.HasData(t.Context(), n.conn, handle); err != nil || has != want {
			t.Errorf("HasData(%s) = %v, %v", handle, has, err)
		}
	}
	good.Handle = "mounted"
	if err := remote.Restore(t.Context(), n.conn, good, 1<<30, nil); err == nil {
		t.Error("Restore replaced a volume that is in use")
	}
	good.Handle = "new"
	check(t, remote.Restore(t.Context(), n.conn, good, 1<<30, nil))
	if got, err := os.ReadFile(filepath.Join(n.local.Path("new"), "file")); err != nil || !bytes.Equal(got, content) {
		t.Errorf("the restored file differs: %v", err)
	}
}

func TestLostVolumeIsNotBackedUp(t *testing.T) {
	n := newNode(t)
	replaced, _ := n.volume(t, "replaced", 1, restictest.NewMemory())
	if result := remote.Backup(t.Context(), n.conn, []remote.Volume{replaced}, nil)[0]; !errors.Is(result.Err, remote.ErrNoData) {
		t.Errorf("Backup = %+v", result)
	}
}

func TestDamagedBackupLeavesNoVolume(t *testing.T) {
	n, m := newNode(t), restictest.NewMemory()
	v, _ := n.volume(t, "a", 1<<20, m)
	v.Snapshot = remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Snapshot.ID
	packs, err := m.List(t.Context(), "data")
	check(t, err)
	for _, p := range packs {
		if p.Size > 1<<20 {
			check(t, m.Save(t.Context(), p.Name, make([]byte, p.Size)))
		}
	}
	target := newNode(t)
	err = remote.Restore(t.Context(), target.conn, v, 1<<30, nil)
	if left, _ := target.local.Volumes(); !errors.Is(err, restic.ErrDamaged) || len(left) > 0 {
		t.Errorf("Restore = %v, and left %v", err, left)
	}
}

func TestInterruptedRestoreWaitsForTheNextAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, target, m := newNode(t), newNode(t), restictest.NewMemory()
		go func() { _ = target.service.Run(t.Context()) }()
		v, content := n.volume(t, "a", 40<<20, m)
		v.Snapshot = remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Snapshot.ID
		var count atomic.Int32
		// restore is cut after a number of downloads.
		restore := func(handle string, downloads int32) error {
			count.Store(0)
			m.Before = func(operation, name string) error {
				if operation == "load" && strings.HasPrefix(name, "data/") && count.Add(1) > downloads {
					time.Sleep(time.Second)
					return errors.New("cut")
				}
				return nil
			}
			v.Handle = handle
			return remote.Restore(t.Context(), target.conn, v, 1<<30, nil)
		}
		check(t, restore("whole", 1000))
		most := count.Load() * 3 / 4
		if restore("a", most) == nil || restore("abandoned", most) == nil {
			t.Fatal("one attempt was enough")
		}
		check(t, target.local.Clean()) // The agent has restarted.
		time.Sleep(time.Hour)
		check(t, restore("a", most))
		restored, err := os.ReadFile(filepath.Join(target.local.Path("a"), "file"))
		if err != nil || !bytes.Equal(restored, content) {
			t.Errorf("restored %d bytes, %v", len(restored), err)
		}
		time.Sleep(7 * time.Hour)
		if left, _ := os.ReadDir(target.local.Dir); len(left) != 2 {
			t.Errorf("the node has %v", left)
		}
	})
}

func TestSlowCaptureAndDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, m := newNode(t), restictest.NewMemory()
		v, _ := n.volume(t, "a", 100, m)
		n.captureTime, m.Before = 3*time.Minute, func(string, string) error { time.Sleep(90 * time.Second); return nil }
		check(t, remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Err)
	})
}

func TestAgentStops(t *testing.T) {
	n, m := newNode(t), restictest.NewMemory()
	v, _ := n.volume(t, "a", 100, m)
	m.Before = func(operation, name string) error {
		if operation == "save" && strings.HasPrefix(name, "index/") {
			n.server.Stop()
		}
		return nil
	}
	result := remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0]
	if snapshots, err := v.Repository.Snapshots(t.Context()); result.Err == nil || err != nil || len(snapshots) > 0 {
		t.Errorf("Backup = %v, and Snapshots = %v, %v", result.Err, snapshots, err)
	}
	<-n.released
	check(t, v.Repository.Prune(t.Context(), nil))
}

// mockAgent handles a stream with a function.
type mockAgent struct {
	volumev1.UnimplementedNodeBackupServiceServer
	handle func(volumev1.NodeBackupService_TransferServer) error
}

func (a mockAgent) Transfer(stream volumev1.NodeBackupService_TransferServer) error {
	return a.handle(stream)
}

func TestSilentAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, _ := newNode(t).volume(t, "a", 0, restictest.NewMemory())
		conn, _ := connect(t, mockAgent{handle: func(stream volumev1.NodeBackupService_TransferServer) error {
			<-stream.Context().Done()
			return nil
		}})
		if err := remote.Backup(t.Context(), conn, []remote.Volume{v}, nil)[0].Err; err == nil || !strings.Contains(err.Error(), "has not responded") {
			t.Errorf("Backup = %v", err)
		}
	})
}

func TestNodePermissions(t *testing.T) {
	v, _ := newNode(t).volume(t, "a", 0, restictest.NewMemory())
	data := []byte("data")
	id, backingUp := restic.ID(sha256.Sum256(data)), true
	conn, _ := connect(t, mockAgent{handle: func(stream volumev1.NodeBackupService_TransferServer) error {
		return remote.Run(stream, func(ctx context.Context, s *remote.Session, _ *volumev1.TransferRequest) error {
			pack := restic.FileName("data", id)
			for _, name := range []string{pack, "config", "../" + pack, restic.FileName("data", restic.ID{}), restic.FileName("snapshots", id), restic.FileName("keys", id)} {
				if err := s.Backend(0).Save(ctx, name, data); (err == nil) != (backingUp && name == pack) {
					t.Errorf("Save(%s) = %v", name, err)
				}
			}
			_, listErr := s.Backend(0).List(ctx, "..")
			_, loadErr := s.Backend(0).Load(ctx, "../config", 0, 0)
			for _, err := range []error{listErr, loadErr} {
				if err == nil || !strings.Contains(err.Error(), "may not") {
					t.Errorf("reading outside the repository = %v", err)
				}
			}
			return s.Finish(id, nil)
		})
	}})
	v.Snapshot, backingUp = remote.Backup(t.Context(), conn, []remote.Volume{v}, nil)[0].Snapshot.ID, false
	check(t, remote.Restore(t.Context(), conn, v, 0, nil))
}

func TestRestoreEndsAtItsTimeLimit(t *testing.T) {
	const limit = 12*time.Hour + 10*time.Second // for 10 MiB
	for _, c := range []struct {
		start, data time.Duration // for reading the snapshot, and then the first pack
		fails       bool
	}{{limit - 5*time.Second, 4 * time.Second, false}, {limit - 5*time.Second, 6 * time.Second, true}, {limit + time.Second, 0, true}} {
		synctest.Test(t, func(t *testing.T) {
			n, target, m := newNode(t), newNode(t), restictest.NewMemory()
			v, _ := n.volume(t, "a", 100, m)
			v.Snapshot = remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Snapshot.ID
			begin := time.Now()
			m.Before = func(operation, name string) error {
				switch {
				case operation != "load":
				case strings.HasPrefix(name, "snapshots/"):
					time.Sleep(time.Until(begin.Add(c.start)))
				case strings.HasPrefix(name, "data/"):
					time.Sleep(time.Until(begin.Add(c.start + c.data)))
				}
				return nil
			}
			err := remote.Restore(t.Context(), target.conn, v, 10<<20, nil)
			synctest.Wait()
			left, _ := target.local.Volumes()
			if (err != nil) != c.fails || (c.fails && (len(left) > 0 || !strings.Contains(err.Error(), "time limit of 12h0m10s"))) {
				t.Errorf("%+v: Restore = %v, and left %v", c, err, left)
			}
		})
	}
}

func TestANodeRunsOneBackupAndOneRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		v, _ := n.volume(t, "a", 100, restictest.NewMemory())
		restored := v
		restored.Handle, restored.Snapshot = "b", remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Snapshot.ID
		<-n.released
		n.captureTime = time.Minute
		begin, results := time.Now(), make(chan error)
		for range 2 {
			go func() { results <- remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Err }()
		}
		synctest.Wait()
		go func() { results <- remote.Restore(t.Context(), n.conn, restored, 1<<20, nil) }()
		for i := range 3 {
			if err := <-results; err != nil || int(time.Since(begin).Minutes()) != i {
				t.Errorf("transfer %d: %v after %v", i, err, time.Since(begin))
			}
		}
	})
}
