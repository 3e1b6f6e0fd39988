package autobackup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/security/pki"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// world is a cluster in virtual time: the real state without Raft, and a storage that can fail.
type world struct {
	t         *testing.T
	identity  backup.Identity
	bucket    *storage.Directory
	wrapping  keyring.Files
	mount     string  // a directory that all servers use as their destination
	data      Volumes // Volume backups are enabled if it is set.
	verifyMiB int
	keep      int
	epoch     uint64
	cluster   Cluster

	mu      sync.Mutex
	store   *state.Store
	members []string
	events  []string
	fault   string // "put", "hang", "rot", "memory" or "remove"
	puts    int
}

func newWorld(t *testing.T, level uint32) *world {
	ca := must(pki.NewCA("test"))
	w := &world{
		t: t, keep: 3, store: state.New(), bucket: &storage.Directory{Dir: t.TempDir(), Free: storage.Free},
		identity: backup.Identity{CACertificate: ca.CertificatePEM(), CAKey: ca.KeyPEM(), ServiceAccountKey: must(pki.NewKey()), GossipKey: []byte("key")},
	}
	if err := w.store.Raise(1, &storev1.Raise{Level: level, Version: "test"}); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) Apply(ctx context.Context, tx *storev1.Transaction) (result *storev1.Result, err error) {
	if err := errors.Join(ctx.Err(), state.Check(tx)); err != nil {
		return nil, err
	}
	w.locked(func() {
		result = w.store.Apply(w.store.View().Index()+1, &storev1.Command{Transactions: []*storev1.Transaction{tx}})[0]
	})
	return result, nil
}

func (w *world) Read(context.Context) (state.View, error) { return w.store.View(), nil }
func (w *world) Store() *state.Store                      { return w.store }
func (w *world) Epoch() uint64                            { return w.epoch }

// pass lets time go by, and then expires what is due, as a leader would.
func (w *world) pass(d time.Duration) {
	synctest.Sleep(d)
	must(w.Apply(w.t.Context(), &storev1.Transaction{Expire: &storev1.Expire{UntilUnix: time.Now().Unix(), Limit: 10}}))
}

func (w *world) fail(fault string) { w.locked(func() { w.fault = fault }) }

// start runs a server that keeps w.keep backups, in its data directory or in the bucket.
func (w *world) start(name, dir string, every time.Duration, bucket bool) (s *Service, stop func()) {
	settings := Settings{Every: every, Keep: w.keep, Identity: func() (backup.Identity, error) { return w.identity, nil }}
	settings.Volumes, settings.Storage.Location = w.data.Backup != nil, w.mount
	settings.VerifyMiB = w.verifyMiB
	settings.Memory = func() (available, all int64, err error) {
		if (faulty{w: w}).has("memory") {
			return 0, 1 << 30, nil
		}
		return 1 << 30, 1 << 30, nil
	}
	if bucket { // It is never called: another storage takes its place.
		settings.Storage = storage.Config{Location: "s3://bucket", S3: storage.S3Config{Endpoint: "https://127.0.0.1:1", CredentialsFile: "none"}}
	}
	w.locked(func() { w.members = append(w.members, name) })
	s = must(New(Config{
		Settings: settings, Cluster: w.cluster, Data: w.data, Name: name, ClusterID: "c1", DataDir: dir, Replica: w, KeyFiles: w.wrapping, Logger: slog.New(slog.DiscardHandler),
		Members: func() (names []string) {
			w.locked(func() { names = slices.Clone(w.members) })
			return names
		},
		Warn: func(_ context.Context, reason, _ string) error {
			w.locked(func() { w.events = append(w.events, reason) })
			return nil
		},
	}))
	if bucket {
		s.target().storage = faulty{w.bucket, w}
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	w.t.Cleanup(stop)
	return s, stop
}

// faulty is a storage with the world's fault.
type faulty struct {
	storage.Storage
	w *world
}

func (f faulty) has(fault string) (has bool) {
	f.w.locked(func() { has = f.w.fault == fault })
	return has
}

func (f faulty) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	f.w.locked(func() { f.w.puts++ })
	switch {
	case f.has("put"):
		return errors.New("no\nentry\x1b")
	case f.has("hang"):
		<-ctx.Done()
		return ctx.Err()
	case f.has("rot"):
		return errors.Join(f.Storage.Put(ctx, name, write), os.Truncate(f.Location()+"/"+name, 500))
	}
	return f.Storage.Put(ctx, name, write)
}

func (f faulty) Remove(ctx context.Context, name string) error {
	if f.has("remove") {
		return errors.New("locked")
	}
	return f.Storage.Remove(ctx, name)
}

func places(s *Service) []*backupv1.Place {
	return must(s.GetStatus(context.Background(), nil)).GetPlaces()
}

// now asks for backups and waits for them.
func (w *world) now(s *Service) {
	must(s.RequestBackup(w.t.Context(), nil))
	w.pass(10 * time.Second)
}

// held returns, of each file in a folder, its time of day if it is a backup of the cluster, or
// else its name.
func held(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if name, ok := backup.ParseName(e.Name()); ok && name.Cluster == "c1" {
			names = append(names, name.Time.Format("15:04"))
		} else {
			names = append(names, e.Name())
		}
	}
	return names
}
