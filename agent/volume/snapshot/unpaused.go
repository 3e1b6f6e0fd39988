package snapshot

import (
	"context"
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/restic/remote"
)

// copyUnpaused reads the volumes once while their pods run. The trees show one instant only if nothing has changed meanwhile.
func copyUnpaused(ctx context.Context, targets []*target) error {
	began := time.Now()
	for _, t := range targets {
		var err error
		switch {
		case t.subvolume:
			err = t.cut(ctx)
		case t.uploader != nil:
			_, err = t.upload(ctx)
		default:
			_, err = t.advance(ctx)
		}
		if err != nil {
			return &remote.VolumeError{Handle: t.Handle, Err: fmt.Errorf("copy volume %s: %w", t.Handle, err)}
		}
	}
	if confirmUnchanged(ctx, targets) {
		return nil
	}
	for _, t := range targets {
		t.Time = began
		t.Pause = 0
		t.Unpaused = true
	}
	return nil
}
