package rolloutclient_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/rolloutclient"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

func TestHeldRollbackIsAnError(t *testing.T) {
	held := volumebinding.Held{Claim: &corev1.PersistentVolumeClaim{}}
	for message, want := range map[string]bool{held.String(): true, "A user aborted the rollout.": false} {
		if err := (rolloutclient.Status{Message: message}).Held(); (err != nil) != want {
			t.Errorf("%s: %v", message, err)
		}
	}
}
