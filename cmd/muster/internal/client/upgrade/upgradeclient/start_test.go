package upgradeclient

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/internal/model/level"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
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

func TestNoRollingUpgradeFromBelowTheFloor(t *testing.T) {
	for supported, allowed := range map[uint32]bool{level.Floor - 1: false, level.Floor: true} {
		members := []*clusterv1.Member{{Id: "a", Level: level.Max}, {Id: "b", Level: supported}}
		if err := checkServersAtFloor(members); (err == nil) != allowed {
			t.Errorf("a server that supports level %d: %v", supported, err)
		}
	}
}

func TestTheRaiseToTheFloorPreventsOnlyARollbackBelowIt(t *testing.T) {
	for _, c := range []struct {
		previous       string
		begun, current uint32
		prevents       bool
	}{
		{"0.6.0", level.Floor - 1, level.Floor, false},
		{"0.6.0+20270108.319bb08f", level.Floor - 1, level.Floor, false},
		{"0.6.0", level.Floor - 1, level.Floor + 1, true},
		{"0.5.0", level.Floor - 1, level.Floor, true},
		{"0.5.0", level.Floor - 1, level.Floor - 1, false},
		{"319bb08f", level.Floor - 1, level.Floor, false},
		{"319bb08f", level.Floor, level.Floor, false},
	} {
		server := upgradestatus.Machine{Server: true, Report: upgradestatus.Report{Present: []string{c.previous, "0.7.0"}}}
		v := Status{Level: c.current, Machines: []upgradestatus.Machine{server}}
		if got := v.preventsRollback(order.Order{Version: "0.7.0", Level: c.begun}); got != c.prevents {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
