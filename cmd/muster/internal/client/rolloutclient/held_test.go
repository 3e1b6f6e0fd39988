package rolloutclient_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/rolloutclient"
	"github.com/musterhq/muster/internal/model/rollout"
)

func TestHeldRollbackIsAnError(t *testing.T) {
	for state, want := range map[*rollout.State]bool{{Hold: &rollout.Hold{Reason: "it is so"}}: true, {}: false, nil: false} {
		if err := (rolloutclient.Status{State: state}).Held(); (err != nil) != want {
			t.Errorf("%+v: %v", state, err)
		}
	}
}
