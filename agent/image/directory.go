package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// scanInterval is how often the directory is read. Polling also works for symlinks, network filesystems
	// and a directory that is mounted later.
	scanInterval = 3 * time.Second
	// verifyInterval is how often the runtime is checked for loaded images that were removed.
	verifyInterval = time.Minute
	// startWait bounds how long containers wait for the first scan, which a hung mount would block.
	startWait = 10 * time.Minute
	// An archive that failed to load is retried with a backoff between these delays, or when it changes.
	minLoadRetry, maxLoadRetry = 10 * time.Second, time.Hour
	// maxArchives bounds the number of archives.
	maxArchives = 1000
)

var (
	supportedArchive = regexp.MustCompile(`(?i)\.(tar|tar\.gz|tgz|tar\.zst|tzst)$`)
	// unsupportedArchive matches files that a user probably expects to be loaded.
	unsupportedArchive = regexp.MustCompile(`(?i)\.(bz2|tbz|lz4|xz|zip|gz|zst|txt)$`)
)

// IsArchive reports whether a Directory loads a file with this name.
func IsArchive(name string) bool { return supportedArchive.MatchString(name) }

// DirectoryStore is the part of a runtime that a Directory loads images into.
type DirectoryStore interface {
	Importer
	Images(ctx context.Context) ([]runtime.Image, error)
}

// DirectoryConfig configures a Directory.
type DirectoryConfig struct {
	// Path of the directory, which need not exist. If it is empty, nothing is loaded.
	Path string
	// StateFile records the loaded archives across restarts.
	StateFile string
	Store     DirectoryStore
	Records   *Records
	// Notify records Node events.
	Notify Notify
	Logger *slog.Logger
}

// Directory loads the image archives in a directory. A nil Directory has no images.
type Directory struct {
	cfg     DirectoryConfig
	started chan struct{} // closed after the first scan

	mu     sync.Mutex         // held to read loaded outside Run, and to write it
	loaded map[string]archive // by file name

	// Only Run uses these.
	previous map[string]string // the stamps of the previous scan
	failed   map[string]loadFailure
	problem  string // why the directory could not be read
}

// archive records what was loaded from a file.
type archive struct {
	// Stamp identifies the version of the file that was loaded completely.
	Stamp string `json:"stamp,omitempty"`
	// Images has the manifest digest for each name.
	Images map[string]string `json:"images"`
}

type loadFailure struct {
	stamp string
	at    time.Time
	delay time.Duration
}

// NewDirectory returns a Directory, or nil if the path is empty.
func NewDirectory(cfg DirectoryConfig) *Directory {
	if cfg.Path == "" {
		return nil
	}
	d := &Directory{cfg: cfg, started: make(chan struct{}), failed: map[string]loadFailure{}}
	if content, err := os.ReadFile(cfg.StateFile); err != nil || json.Unmarshal(content, &d.loaded) != nil || d.loaded == nil {
		d.loaded = map[string]archive{} // All archives are loaded again.
	}
	return d
}

// Run loads new and changed archives until ctx ends. Failures are recorded as events.
func (d *Directory) Run(ctx context.Context) error {
	if d == nil {
		return nil
	}
	start := sync.OnceFunc(func() { close(d.started) })
	defer time.AfterFunc(startWait, start).Stop()
	ticker := time.NewTicker(scanInterval)
	defer ticker.Stop()
	var verified time.Time
	for {
		if time.Since(verified) >= verifyInterval && d.verify(ctx) {
			verified = time.Now()
		}
		d.scan(ctx)
		start()
		if !wait.For(ctx, ticker.C, wait.Forever) {
			return ctx.Err()
		}
	}
}

// verify marks the archives whose images are gone for loading, and reports whether it could check. A tag that
// has moved to another image is left alone, or two sources of one tag would keep replacing each other.
func (d *Directory) verify(ctx context.Context) bool {
	if len(d.loaded) == 0 {
		return true
	}
	images, err := d.cfg.Store.Images(ctx)
	if err != nil {
		return false // The node's health reports an unavailable runtime.
	}
	present := map[string]bool{}
	for _, img := range images {
		present[img.Ref] = img.Size > 0
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for file, a := range d.loaded {
		for name := range a.Images {
			if !present[name] {
				d.loaded[file] = archive{Images: a.Images}
			}
		}
	}
	return true
}

func (d *Directory) scan(ctx context.Context) {
	stamps, err := readStamps(d.cfg.Path)
	if err != nil {
		if err.Error() != d.problem {
			d.warn(d.cfg.Path, err)
		}
		d.problem = err.Error()
		return // The images stay pinned.
	}
	for _, file := range slices.Sorted(maps.Keys(stamps)) {
		stamp, failure := stamps[file], d.failed[file]
		if failure.stamp != stamp {
			failure = loadFailure{stamp: stamp}
		}
		copying := d.previous != nil && d.previous[file] != stamp
		if copying || d.loaded[file].Stamp == stamp || time.Since(failure.at) < failure.delay {
			continue
		}
		delete(d.failed, file)
		if err := d.load(ctx, file, stamp); err != nil && ctx.Err() == nil {
			d.failed[file] = loadFailure{stamp, time.Now(), min(max(2*failure.delay, minLoadRetry), maxLoadRetry)}
			d.warn(filepath.Join(d.cfg.Path, file), err)
		}
	}
	d.previous, d.problem = stamps, ""
	maps.DeleteFunc(d.failed, func(file string, _ loadFailure) bool { return stamps[file] == "" })
	for file := range d.loaded {
		if stamps[file] == "" {
			d.update(func() { delete(d.loaded, file) })
		}
	}
}

// readStamps returns a value for each archive that changes when the file does. It includes the change time,
// because copies often keep their modification time.
func readStamps(dir string) (map[string]string, error) {
	stamps := map[string]string{}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return stamps, nil
	}
	for _, entry := range entries {
		file := entry.Name()
		if strings.HasPrefix(file, ".") || entry.IsDir() || (!IsArchive(file) && !unsupportedArchive.MatchString(file)) {
			continue
		}
		var info unix.Stat_t
		_ = unix.Stat(filepath.Join(dir, file), &info) // Loading reports a broken symlink.
		stamps[file] = fmt.Sprint(info.Size, info.Mtim.Nano(), info.Ctim.Nano())
	}
	if len(stamps) > maxArchives {
		return nil, fmt.Errorf("the directory has more than %d archives: save several images in one archive", maxArchives)
	}
	return stamps, err
}

// load imports an archive. After a failure, the images of the file's earlier version stay pinned.
func (d *Directory) load(ctx context.Context, file, stamp string) error {
	path := filepath.Join(d.cfg.Path, file)
	images, err := d.importFile(ctx, path)
	result := archive{Images: map[string]string{}}
	if err != nil {
		maps.Copy(result.Images, d.loaded[file].Images)
	}
	for _, img := range images {
		result.Images[img.Ref] = img.Digest()
		err = errors.Join(err, d.cfg.Store.AddDigestName(ctx, img), d.cfg.Records.share(img.Ref, img.ID), d.cfg.Records.share(img.RepoDigest, img.ID))
	}
	if err == nil {
		result.Stamp = stamp
		names := shorten(strings.Join(slices.Sorted(maps.Keys(result.Images)), ", "))
		d.cfg.Logger.Info("image archive loaded", "path", path, "images", names)
		d.cfg.Notify(corev1.EventTypeNormal, "ImagesLoaded", fmt.Sprintf("Loaded %s: %s", path, names))
	}
	if len(result.Images) > 0 {
		d.update(func() { d.loaded[file] = result })
	}
	return err
}

func (d *Directory) importFile(ctx context.Context, path string) ([]runtime.Image, error) {
	if !IsArchive(path) {
		return nil, errors.New("unsupported file type: use an archive named *.tar, *.tar.gz or *.tar.zst")
	}
	file, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0) // A named pipe must not block.
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(err, errors.New("not a regular file"))
	}
	images, err := d.cfg.Store.ImportImages(ctx, file)
	switch {
	case err != nil:
		err = fmt.Errorf("%w (the file must be a complete Docker or OCI archive)", err)
	case len(images) == 0:
		err = errors.New("the archive has no named image: save the image by its name, not by its ID")
	}
	return images, err
}

// update changes and saves the loaded archives.
func (d *Directory) update(change func()) {
	d.mu.Lock()
	change()
	d.mu.Unlock()
	content, err := json.Marshal(d.loaded)
	if err == nil {
		err = durable.ReplaceFile(d.cfg.StateFile, content, 0o600)
	}
	if err != nil {
		d.cfg.Logger.Warn("recording the loaded image archives failed; they will be loaded again after a restart", "path", d.cfg.StateFile, "error", err)
	}
}

func (d *Directory) warn(path string, err error) {
	d.cfg.Logger.Warn("loading images failed", "path", path, "error", err)
	d.cfg.Notify(corev1.EventTypeWarning, "ImageLoadFailed", fmt.Sprintf("Failed to load %s: %s", path, shorten(err.Error())))
}

// wait blocks until the archives that were present at startup are loaded, or ctx ends.
func (d *Directory) wait(ctx context.Context) {
	if d == nil {
		return
	}
	wait.For(ctx, d.started, wait.Forever)
}

// pinned returns the path of an archive for each manifest digest that was loaded.
func (d *Directory) pinned() map[string]string {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	paths := map[string]string{}
	for file, a := range d.loaded {
		for _, digest := range a.Images {
			paths[digest] = filepath.Join(d.cfg.Path, file)
		}
	}
	return paths
}
