package upgradeclient

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

type rotationIn struct {
	rotationv1.RotationServiceClient
	phase rotationv1.Phase
	code  codes.Code
}

func (r rotationIn) Status(context.Context, *rotationv1.StatusRequest, ...grpc.CallOption) (*rotationv1.StatusResponse, error) {
	return &rotationv1.StatusResponse{Phase: r.phase}, status.Error(r.code, "no")
}

func TestNoUpgradeDuringARotation(t *testing.T) {
	for cluster, allowed := range map[rotationIn]bool{
		{}:                                    true,
		{code: codes.Unavailable}:             false,
		{phase: rotationv1.Phase_PHASE_READY}: false,
	} {
		if err := checkNoRotation(t.Context(), cluster); (err == nil) != allowed {
			t.Errorf("phase %v, code %v: %v", cluster.phase, cluster.code, err)
		}
	}
}
