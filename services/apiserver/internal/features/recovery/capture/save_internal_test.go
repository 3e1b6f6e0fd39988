package capture

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/autobackup"
)

// scripted is a saver that records its calls.
type scripted struct {
	isDown, isSmall, hasSpace bool
	backupErr                 error
	// busyFor is how long another backup runs.
	busyFor time.Duration
	calls   []string
}

func (s *scripted) copyToTrash(_ context.Context, force bool) (*recoveryv1.CaptureResponse, bool, error) {
	name := "cheap"
	if force {
		name = "full"
	}
	s.calls = append(s.calls, name)
	switch {
	case s.isDown:
		return skip(recoveryv1.Skip_SKIP_FAILED, "n", "down"), false, nil
	case !s.isSmall && !force:
		return skip(recoveryv1.Skip_SKIP_FAILED, "n", "large"), true, nil
	case !s.hasSpace:
		return skip(recoveryv1.Skip_SKIP_FAILED, "n", "no space"), true, nil
	}
	return &recoveryv1.CaptureResponse{Moment: "copied"}, false, nil
}

func (s *scripted) backUp(_ context.Context, patience time.Duration) (*recoveryv1.CaptureResponse, error) {
	s.calls = append(s.calls, "backup")
	if s.busyFor > patience {
		return nil, autobackup.ErrBusy
	}
	return &recoveryv1.CaptureResponse{Moment: "saved"}, s.backupErr
}

func TestTheOrderOfTheMethods(t *testing.T) {
	broken := errors.New("broken")
	for _, c := range []struct {
		saver       scripted
		prefersCopy bool
		want        string
	}{
		{scripted{isSmall: true, hasSpace: true}, false, "cheap: copied"},
		{scripted{isDown: true}, false, "cheap: node n: down"},
		{scripted{hasSpace: true}, false, "cheap backup: saved"},
		{scripted{isSmall: true}, false, "cheap backup: saved"},
		{scripted{hasSpace: true, backupErr: broken}, false, "cheap backup full: copied"},
		{scripted{hasSpace: true, busyFor: 10 * time.Minute}, false, "cheap backup full: copied"},
		{scripted{busyFor: 10 * time.Minute}, false, "cheap backup full backup: saved"},
		{scripted{backupErr: broken}, false, "cheap backup full: node n: no space; a backup is not possible either: broken"},
		{scripted{hasSpace: true}, true, "full: copied"},
		{scripted{}, true, "full backup: saved"},
		{scripted{backupErr: broken}, true, "full backup: node n: no space; a backup is not possible either: broken"},
	} {
		response, err := save(t.Context(), &c.saver, c.prefersCopy)
		got := strings.Join(c.saver.calls, " ") + ": " + response.GetMoment() + response.GetDetail()
		if err != nil || got != c.want {
			t.Errorf("got %q and %v, want %q", got, err, c.want)
		}
	}
}
