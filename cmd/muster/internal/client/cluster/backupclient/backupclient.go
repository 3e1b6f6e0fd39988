// Package backupclient implements the client side of backups: it requests and lists backups, saves snapshots,
// and finds recovery keys on the local machine.
package backupclient

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
)

// Call makes one BackupService call with a timeout, and wraps its error.
func Call[Q, A any](ctx context.Context, operation string, call func(context.Context, Q, ...grpc.CallOption) (A, error), request Q) (A, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	answer, err := call(ctx, request, grpc.WaitForReady(true))
	switch status.Code(err) {
	case codes.OK:
		return answer, nil
	case codes.DeadlineExceeded:
		return answer, fmt.Errorf("%s: %w", operation, grpccall.ErrNoResponse)
	}
	return answer, grpccall.Wrap(operation, err)
}
