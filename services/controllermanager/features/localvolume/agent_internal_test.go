package localvolume

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// failingReceiver has a complete copy whose last update failed.
const full = "receive tree: " + model.CopyDiskFull

type failingReceiver struct {
	volumev1.ReplicaServiceClient
	failure string
}

func (r failingReceiver) Status(context.Context, *volumev1.ReplicaServiceStatusRequest, ...grpc.CallOption) (*volumev1.ReplicaServiceStatusResponse, error) {
	return &volumev1.ReplicaServiceStatusResponse{Volumes: []*volumev1.ReplicaStatus{{Complete: true, Error: r.failure, DiskFull: new(r.failure == full)}}}, nil
}

func TestFullDiskDelaysAMoveButNoPromotion(t *testing.T) {
	for _, test := range []struct {
		method  Method
		failure string
		fails   bool
	}{{Receives, full, true}, {Receives, "context canceled", false}, {HasCopy, full, false}} {
		volumes := []*corev1.PersistentVolume{{}}
		err := invoke(t.Context(), failingReceiver{failure: test.failure}, Call{Method: test.method}, volumes, references(volumes))
		if (err != nil) != test.fails {
			t.Errorf("%s after %q returned %v", test.method, test.failure, err)
		}
	}
}
