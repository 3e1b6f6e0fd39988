package capture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/autobackup"
)

// An update waits for other backups for shortPatience, and for longPatience more if its volumes cannot be copied.
const (
	shortPatience = 5 * time.Minute
	longPatience  = 45 * time.Minute
)

// saver has the two ways to save the volumes of one application.
type saver interface {
	// copyToTrash copies only what is cheap, unless force is set. tooLarge is set if the size is why the response has no moment.
	copyToTrash(ctx context.Context, force bool) (_ *recoveryv1.CaptureResponse, tooLarge bool, _ error)
	backUp(ctx context.Context, patience time.Duration) (*recoveryv1.CaptureResponse, error)
}

// save tries a cheap copy, a backup, and a copy of any size, in that order. prefersCopy puts the backup last.
func save(ctx context.Context, s saver, prefersCopy bool) (*recoveryv1.CaptureResponse, error) {
	copied, tooLarge, err := s.copyToTrash(ctx, prefersCopy)
	if err != nil || !tooLarge {
		return copied, err
	}
	saved, backupErr := s.backUp(ctx, shortPatience)
	if backupErr != nil && !prefersCopy {
		copied, _, err = s.copyToTrash(ctx, true)
		if err != nil || copied.GetMoment() != "" {
			return copied, err
		}
	}
	if errors.Is(backupErr, autobackup.ErrBusy) {
		saved, backupErr = s.backUp(ctx, longPatience)
	}
	if backupErr == nil || status.Code(backupErr) == codes.Aborted {
		return saved, backupErr
	}
	copied.Detail = fmt.Sprintf("%s; a backup is not possible either: %v", copied.GetDetail(), backupErr)
	return copied, nil
}
