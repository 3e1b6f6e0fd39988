package image_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
)

// offline is a node with an images directory and no registry. An import takes a second, and fails if the
// archive contains an exclamation mark.
type offline struct {
	*testing.T
	*fake.Runtime
	dir, state string
	records    *image.Records
	archives   *image.Directory
	stop       func()

	mu     sync.Mutex
	events []string
}

func newOffline(t *testing.T) *offline {
	o := &offline{T: t, Runtime: fake.New(), dir: filepath.Join(t.TempDir(), "images"), state: filepath.Join(t.TempDir(), "state"), records: records(t, ""), stop: func() {}}
	t.Cleanup(func() { o.stop() })
	return o
}

func (o *offline) ImportImages(ctx context.Context, archive io.Reader) ([]runtime.Image, error) {
	time.Sleep(time.Second)
	content, err := io.ReadAll(archive)
	if err != nil || strings.Contains(string(content), "!") {
		return nil, errors.Join(err, io.ErrUnexpectedEOF)
	}
	return o.Runtime.ImportImages(ctx, strings.NewReader(string(content)))
}

func (o *offline) notify(_, reason, message string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.events = append(o.events, reason+": "+strings.ReplaceAll(message, o.dir+"/", ""))
}

func (o *offline) restart() {
	o.stop()
	o.archives = image.NewDirectory(image.DirectoryConfig{Path: o.dir, StateFile: o.state, Store: o, Records: o.records, Notify: o.notify, Logger: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = o.archives.Run(ctx) })
	o.stop = func() { cancel(); running.Wait() }
}

func (o *offline) write(file, content string) {
	if err := errors.Join(os.MkdirAll(o.dir, 0o700), os.WriteFile(filepath.Join(o.dir, file), []byte(content), 0o600)); err != nil {
		o.Fatal(err)
	}
}

// expect waits, and checks the beginnings of the new events.
func (o *offline) expect(wait time.Duration, want ...string) {
	o.Helper()
	time.Sleep(wait)
	o.mu.Lock()
	defer o.mu.Unlock()
	ok := len(o.events) == len(want)
	for i := 0; ok && i < len(want); i++ {
		ok = strings.HasPrefix(o.events[i], want[i])
	}
	if !ok {
		o.Errorf("events %q, want %q", o.events, want)
	}
	o.events = nil
}

func (o *offline) ensure(name string, policy corev1.PullPolicy) error {
	puller := image.NewPuller(o.Context(), o, o.records)
	puller.Archives = o.archives
	_, err := puller.Ensure(o.Context(), "pod", &corev1.Container{Image: name, ImagePullPolicy: policy}, nil, func(_, _, _ string) {})
	return err
}

func TestArchivesAreLoadedOnceBeforeContainersStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffline(t)
		o.write("a.tar", "a")
		o.write("b.tar.zst", "b")
		o.restart()
		if err := o.ensure("b", corev1.PullNever); err != nil {
			t.Error(err)
		}
		o.expect(time.Hour, "ImagesLoaded: Loaded a.tar: docker.io/library/a:latest", "ImagesLoaded: Loaded b.tar.zst")
		b, _ := o.Image(t.Context(), "b")
		if err := o.ensure(b.RepoDigest, corev1.PullNever); err != nil {
			t.Errorf("by digest: %v", err)
		}
		o.restart()
		o.expect(time.Hour)
		_ = o.RemoveImage(t.Context(), "a")
		o.expect(2*time.Minute, "ImagesLoaded: Loaded a.tar")
	})
}

func TestArchiveIsLoadedOnceItStopsChanging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffline(t)
		o.restart() // The directory does not exist yet.
		for size := range 20 {
			o.expect(1100 * time.Millisecond)
			o.write("a.tgz", strings.Repeat("!", size))
		}
		o.write("a.tgz", "a")
		o.expect(10*time.Second, "ImagesLoaded: Loaded a.tgz")
		o.write("a.tgz", "a c")
		o.expect(10*time.Second, "ImagesLoaded: Loaded a.tgz: docker.io/library/a:latest, docker.io/library/c:latest")
	})
}

func TestBadFilesDoNotBlockOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffline(t)
		for file, content := range map[string]string{"1.tar": "!", "2.tar": "", "3.tar.lz4": "x", "6.tar": "a", ".7.tar": "!", "8.tar.part": "!"} {
			o.write(file, content)
		}
		if err := errors.Join(syscall.Mkfifo(filepath.Join(o.dir, "4.tar"), 0o600), os.Symlink("missing", filepath.Join(o.dir, "5.tar"))); err != nil {
			t.Fatal(err)
		}
		o.restart()
		const failed = "ImageLoadFailed: Failed to load "
		o.expect(9*time.Second, failed+"1.tar: unexpected EOF", failed+"2.tar: the archive has no named image", failed+"3.tar.lz4: unsupported",
			failed+"4.tar: not a regular file", failed+"5.tar: open", "ImagesLoaded: Loaded 6.tar")
	})
}

func TestImagesArePinnedWhileTheirArchiveExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffline(t)
		pull(t, o.Runtime, "p")
		o.write("a.tar", "a")
		o.restart()
		collector := image.NewCollector(o, noVolumes, o.records, nil, slog.New(slog.DiscardHandler))
		collector.Archives = o.archives
		survives := func(name string) bool {
			for range 2 {
				time.Sleep(3 * time.Minute)
				if err := collector.RemoveUnused(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			_, err := o.Image(t.Context(), name)
			return err == nil
		}
		if !survives("a") || survives("p") {
			t.Error("only the loaded image must be kept")
		}
		o.write("a.tar", "broken!")
		if !survives("a") {
			t.Error("a broken replacement unpinned the image")
		}
		os.Remove(filepath.Join(o.dir, "a.tar"))
		if survives("a") {
			t.Error("the image is pinned without its archive")
		}
	})
}

func TestPullPolicyAlwaysFallsBackOnlyToArchives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffline(t)
		_, _ = o.Runtime.ImportImages(t.Context(), strings.NewReader("present"))
		o.write("a.tar", "a")
		o.restart()
		if err := o.ensure("a", corev1.PullAlways); err != nil || o.Pulls() != 1 {
			t.Errorf("after %d pulls: %v", o.Pulls(), err)
		}
		if o.ensure("present", corev1.PullAlways) == nil {
			t.Error("an image without an archive was used although its pull failed")
		}
	})
}
