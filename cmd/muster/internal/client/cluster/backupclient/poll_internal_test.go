package backupclient

import (
	"context"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

// electing fails a number of calls.
type electing struct {
	backupv1.BackupServiceClient
	failures int
}

func (e *electing) GetStatus(context.Context, *backupv1.GetStatusRequest, ...grpc.CallOption) (*backupv1.GetStatusResponse, error) {
	e.failures--
	if e.failures >= 0 {
		return nil, status.Error(codes.Unavailable, "no leader")
	}
	return &backupv1.GetStatusResponse{}, nil
}

func TestWaitOutlastsAnElectionButNotAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, err := poll(t.Context(), &electing{failures: 3}); err != nil {
			t.Error(err)
		}
		if _, err := poll(t.Context(), &electing{failures: 10000}); err == nil {
			t.Error("the wait never gave up")
		}
	})
}
