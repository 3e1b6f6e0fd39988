package apply

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/capture"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/process/wait"
)

// captureMode returns the setting on which the manifests agree.
func captureMode(manifests []manifest.Manifest) (mode capture.Mode, _ error) {
	var first string
	for _, m := range manifests {
		text, isSet := annotations(m)[capture.Annotation]
		own, isValid := capture.ParseMode(text)
		switch {
		case !isSet:
		case !isValid:
			return mode, fmt.Errorf("%s: the annotation %s must be %s", inNamespace(m), capture.Annotation, capture.Values)
		case first == "":
			first = inNamespace(m)
			mode = own
		case own != mode:
			return mode, fmt.Errorf("%s and %s differ in the annotation %s, which applies to all objects", first, inNamespace(m), capture.Annotation)
		}
	}
	return mode, nil
}

// captureData takes the moment before the update. The time that this takes does not count towards cfg.Timeout.
func (cfg Config) captureData(ctx context.Context, manifests []manifest.Manifest) error {
	if cfg.DryRun {
		return nil
	}
	defer cfg.holdTimeout(ctx)()
	repeatsTasks := slices.ContainsFunc(manifests, func(m manifest.Manifest) bool { return isHook(m) && skipsInRollback(m) })
	note := func(text string) { _, _ = fmt.Fprintf(cfg.Err, "Note: %s\n", text) }
	captured, err := cfg.recorder.store.Capture(ctx, cfg.Request, cfg.recorder.content, repeatsTasks, note)
	if captured.Note != "" {
		note(captured.Note)
	}
	cfg.warn(captured.Warnings)
	return err
}

// holdTimeout restarts the timeout every second, until release.
func (cfg Config) holdTimeout(ctx context.Context) (release func()) {
	ctx, cancel := context.WithCancel(ctx)
	var holder sync.WaitGroup
	holder.Go(func() {
		for cfg.restartTimeout != nil && wait.Sleep(ctx, time.Second) {
			cfg.restartTimeout()
		}
	})
	return func() {
		cancel()
		holder.Wait()
	}
}
