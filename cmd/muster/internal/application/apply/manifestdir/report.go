package manifestdir

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/manifeststatus"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/events"
)

// The reasons of Events.
const (
	reasonApplied = "ManifestApplied"
	reasonFailed  = "ManifestFailed"
	reasonWarning = "ManifestWarning"
)

// repeatInterval is how often active warnings are recorded again, because Events expire after an hour.
const repeatInterval = 30 * time.Minute

// quotedValue matches the value in a type error, which can be a password.
var quotedValue = regexp.MustCompile(`, got .*`)

func (o *object) isSecret() bool { return o.Group == "" && o.Kind == "Secret" }

// failure returns a file's first error, or nil.
func (f *file) failure() error {
	if f.err != nil {
		return errors.New(manifest.HideAlias(f.err.Error()))
	}
	for _, o := range f.objects {
		if o.err != nil && o.isSecret() {
			return errors.New(quotedValue.ReplaceAllString(o.err.Error(), ""))
		}
		if o.err != nil {
			return o.err
		}
	}
	return nil
}

// status returns the state of a file, given its stored state.
func (f *file) status(stored manifeststatus.File, now time.Time) manifeststatus.File {
	status := manifeststatus.File{Since: now.UTC().Truncate(time.Second)}
	if f.err == nil {
		digest := sha256.New()
		for _, o := range f.objects {
			if !o.isSecret() { // A digest would let readers test guesses of a password.
				digest.Write(o.JSON)
			}
			if o.applied {
				status.Applied++
			}
		}
		status.Objects, status.Digest = len(f.objects), hex.EncodeToString(digest.Sum(nil)[:8])
	}
	if err := f.failure(); err != nil {
		status.Error = oneLine(err.Error())
		if others := status.Objects - status.Applied - 1; others > 0 {
			status.Error = fmt.Sprintf("%d objects failed, the first being %s", others+1, status.Error)
		}
		status.Error = warning.Truncate(status.Error)
	}
	if (stored.Error != "" && status.Error != "") || (stored.Error == status.Error && stored.Digest == status.Digest) {
		status.Since = stored.Since
	}
	return status
}

func oneLine(text string) string {
	return printable.Escape(strings.ReplaceAll(strings.TrimSpace(text), "\n", "; "))
}

// report logs what a pass did, stores the server's status, and records the changes to it as Events.
func (w *watcher) report(ctx context.Context, client *sdk.Client, outcomes map[string][]apply.Outcome, now time.Time) error {
	configMap, err := sdk.Get[*corev1.ConfigMap](ctx, client, manifeststatus.Namespace, manifeststatus.Name(w.Server))
	if apierrors.IsNotFound(err) {
		configMap = nil
	} else if err != nil {
		return err
	}
	stored, status := manifeststatus.Of(configMap), manifeststatus.Status{Directory: w.Dir, Files: map[string]manifeststatus.File{}}
	repeat := now.Sub(w.repeated) >= repeatInterval
	var notes []note
	for _, name := range slices.Sorted(maps.Keys(w.files)) {
		f, path := w.files[name], filepath.Join(w.Dir, name)
		current := f.status(stored.Files[name], now)
		status.Files[name] = current
		if current.Error != "" && current.Error != f.logged {
			w.Logger.Warn("manifest was not applied", "file", path, "error", current.Error)
		}
		if current.Error != "" && (repeat || current.Error != stored.Files[name].Error) {
			notes = append(notes, note{corev1.EventTypeWarning, reasonFailed, current.Error})
		}
		f.logged, notes = current.Error, append(notes, w.summarize(path, outcomes[name])...)
	}
	for name, old := range stored.Files {
		if old.Error != "" && old.Error != status.Files[name].Error {
			notes = append(notes, note{corev1.EventTypeNormal, warning.Resolved, warning.ResolvedMessage(reasonFailed, old.Error)})
		}
	}
	if configMap, err = w.store(ctx, client, configMap, status); err != nil {
		return err
	}
	w.record(ctx, client, configMap, notes)
	if repeat {
		w.repeated = now
	}
	return nil
}

// note is an Event about the server's status.
type note struct{ eventType, reason, message string }

// maxWarnings limits the distinct warnings that are collected for one file. More do not fit into an Event.
const maxWarnings = 64

// summarize logs the changes and warnings of one file, and returns their Events.
func (w *watcher) summarize(path string, outcomes []apply.Outcome) (notes []note) {
	changed := 0
	var warnings []string
	for _, outcome := range outcomes {
		if outcome.Changed {
			changed++
		}
		for _, text := range outcome.Warnings {
			if len(warnings) < maxWarnings && !slices.Contains(warnings, text) {
				warnings = append(warnings, text)
			}
		}
	}
	if changed > 0 {
		w.Logger.Info("manifest applied", "file", path, "changed", changed)
		notes = append(notes, note{corev1.EventTypeNormal, reasonApplied, fmt.Sprintf("%s: objects created or updated: %d", path, changed)})
	}
	if len(warnings) > 0 {
		text := warning.Truncate(oneLine(strings.Join(warnings, "; ")))
		w.Logger.Warn("manifest was applied with warnings", "file", path, "warnings", text)
		notes = append(notes, note{corev1.EventTypeWarning, reasonWarning, path + ": " + text})
	}
	return notes
}

// store writes the status, or deletes it if there are no files. old is nil if no status is stored.
func (w *watcher) store(ctx context.Context, client *sdk.Client, old *corev1.ConfigMap, status manifeststatus.Status) (*corev1.ConfigMap, error) {
	if len(status.Files) == 0 {
		if old == nil {
			return nil, nil
		}
		return old, sdk.MetadataOf(client, sdk.TypeName(old)).Delete(ctx, old.Namespace, old.Name, sdk.DeleteOptions{})
	}
	data, err := status.Data()
	if err != nil || (old != nil && maps.Equal(old.Data, data)) {
		return old, err
	}
	return sdk.Apply[*corev1.ConfigMap](ctx, client, FieldManager, &corev1.ConfigMap{
		APIVersion: "v1", Kind: "ConfigMap",
		Namespace: manifeststatus.Namespace, Name: manifeststatus.Name(w.Server), Data: data,
	}, sdk.Force())
}

// record writes Events about the status, and returns when they are written or the recorder has given up.
func (w *watcher) record(ctx context.Context, client *sdk.Client, about *corev1.ConfigMap, notes []note) {
	if len(notes) == 0 {
		return
	}
	recorder := events.New(events.Config{Client: client, Component: FieldManager, Host: w.Server, Logger: w.Logger})
	for _, n := range notes {
		recorder.Event(about, n.eventType, n.reason, "%s", n.message)
	}
	stopped, stop := context.WithCancel(ctx)
	stop()
	_ = recorder.Run(stopped) // It only flushes its queue, and logs failures.
}
