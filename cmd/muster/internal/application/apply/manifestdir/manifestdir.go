// Package manifestdir applies the manifests in a server's directory, at startup and when they change.
package manifestdir

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// FieldManager owns the applied fields. All servers share it, so that any of them can remove a field.
const FieldManager = "muster-manifests"

const (
	// interval separates scans. A file is read once two scans have seen the same version.
	interval = 2 * time.Second
	// maxBackoff is the longest time between retries.
	maxBackoff = 30 * time.Second
	// applyTimeout limits one pass over the pending objects. The next pass continues with the rest.
	applyTimeout = 10 * time.Minute
)

// Config configures Run.
type Config struct {
	// Dir is the directory, which need not exist. If it is empty, Run only deletes the server's status.
	Dir string
	// Server is this server's name.
	Server string
	// Connect returns a client with an administrator's permissions. Run closes it within 15 minutes.
	Connect func() (*sdk.Client, error)
	Logger  *slog.Logger
}

// Run applies the directory until ctx ends. It reports failures in the log, in Events and in the server's status.
func Run(ctx context.Context, config Config) (err error) {
	if config.Dir != "" {
		if config.Dir, err = filepath.Abs(config.Dir); err != nil {
			return fmt.Errorf("find the manifests directory: %w", err)
		}
	}
	w := newWatcher(config)
	for w.step(ctx, time.Now()); config.Dir != "" || !w.due.IsZero(); w.step(ctx, time.Now()) {
		if !wait.Sleep(ctx, interval) {
			return nil
		}
	}
	return nil
}

// watcher is the state of Run.
type watcher struct {
	Config
	scanned map[string]version // the last scan, or nil before the first
	files   map[string]*file
	// due is the time of the next pass if no file changes; zero means never.
	due     time.Time
	backoff time.Duration
	// repeated is when all active warnings were last recorded.
	repeated time.Time
	// started is set once the files that existed at startup have been read.
	started bool
}

func newWatcher(config Config) *watcher { return &watcher{Config: config, files: map[string]*file{}} }

// file is a file that has been read.
type file struct {
	version version
	// err is why this version has no objects. objects then has those of the last good version, so that another
	// file does not take them over.
	err     error
	objects []*object
	// unread is set if reading the same version again may succeed.
	unread bool
	// logged is the error that was last logged.
	logged string
}

// object is an object of a file.
type object struct {
	manifest.Manifest
	applied bool
	err     error
}

// step scans the directory, and runs a pass if a file has changed or a retry is due.
func (w *watcher) step(ctx context.Context, now time.Time) {
	previous := w.scanned
	w.scanned = map[string]version{}
	if w.Dir != "" {
		maps.Copy(w.scanned, scan(w.Dir))
	}
	if previous == nil && len(w.scanned) > 0 {
		return // The stored status remains valid until the files have been read.
	}
	retry := !w.due.IsZero() && !now.Before(w.due)
	if w.load(previous, retry) || !w.started {
		w.backoff, w.started = 0, true
	} else if !retry {
		return
	}
	begun := time.Now()
	err := w.pass(ctx, now)
	if err != nil && ctx.Err() == nil && len(w.files) > 0 { // Most servers have no manifests to warn about.
		w.Logger.Warn("manifests directory update failed; will retry", "path", w.Dir, "error", err)
	}
	w.due, w.backoff = time.Time{}, min(max(2*w.backoff, interval), maxBackoff)
	for _, f := range w.files {
		err = cmp.Or(err, f.failure())
	}
	if err != nil {
		w.due = now.Add(time.Since(begun) + w.backoff)
	}
}

// load reads the files that have changed and settled, and forgets deleted files. It reports whether there were any.
func (w *watcher) load(previous map[string]version, retry bool) (changed bool) {
	for name := range w.files {
		_, exists := w.scanned[name]
		if _, existed := previous[name]; !exists && !existed { // An editor may delete a file to replace it.
			delete(w.files, name)
			changed = true
		}
	}
	for name, v := range w.scanned {
		f := cmp.Or(w.files[name], &file{})
		if previous[name] != v || (f.version == v && !(f.unread && retry)) {
			continue
		}
		content, err := read(filepath.Join(w.Dir, name), v)
		if errors.Is(err, errChanged) {
			continue
		}
		changed = changed || f.version != v
		w.files[name], f.version, f.err, f.unread = f, v, err, err != nil
		if err == nil {
			f.parse(content, name)
		}
	}
	return changed
}

func (f *file) parse(content []byte, name string) {
	var manifests []manifest.Manifest
	manifests, f.err = (manifest.Source{}).Parse(content, name)
	if f.err != nil {
		return
	}
	f.objects = nil
	for _, m := range manifests {
		f.objects = append(f.objects, &object{Manifest: m})
	}
}

// pending returns the objects to apply, with the names of their files. Of two different definitions of an object,
// the first wins and the second gets an error. Otherwise the result would depend on which file changed last.
func (w *watcher) pending() (objects []*object, names []string) {
	first := map[string]*object{}
	for _, name := range slices.Sorted(maps.Keys(w.files)) {
		f := w.files[name]
		for _, o := range f.objects {
			key := cmp.Or(o.Namespace, metav1.NamespaceDefault) + " " + o.String()
			winner := cmp.Or(first[key], o)
			first[key] = winner
			switch {
			case o.Name != "" && !bytes.Equal(winner.JSON, o.JSON):
				o.applied, o.err = false, fmt.Errorf("%s (%s): already defined with different content in %s: remove one definition", o, o.From, winner.From)
			case !o.applied && f.err == nil:
				objects, names = append(objects, o), append(names, name)
			}
		}
	}
	return objects, names
}

// pass applies the pending objects, and reports the result.
func (w *watcher) pass(ctx context.Context, now time.Time) error {
	client, err := w.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	objects, names := w.pending()
	outcomes, err := applyAll(ctx, client, objects)
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return err
	}
	byFile := map[string][]apply.Outcome{}
	for i, outcome := range outcomes {
		objects[i].applied, objects[i].err = outcome.Err == nil, outcome.Err
		byFile[names[i]] = append(byFile[names[i]], outcome)
		if outcome.Changed {
			w.backoff = 0 // Other objects may have waited for this one.
		}
	}
	return w.report(ctx, client, byFile, now)
}

func applyAll(ctx context.Context, client *sdk.Client, objects []*object) ([]apply.Outcome, error) {
	if len(objects) == 0 {
		return nil, nil
	}
	manifests := make([]manifest.Manifest, len(objects))
	for i, o := range objects {
		manifests[i] = o.Manifest
	}
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	return apply.Each(ctx, apply.Config{Client: client, Namespace: metav1.NamespaceDefault, Manager: FieldManager, Options: []sdk.WriteOption{sdk.Force()}}, manifests)
}
