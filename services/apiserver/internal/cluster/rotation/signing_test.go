package rotation_test

import (
	"testing"
	"testing/synctest"

	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func (r *rig) beginSigning(algorithm string, delaySeconds *uint32) error {
	_, err := r.services["s3"].Begin(r.Context(), &rotationv1.BeginRequest{Key: rotationv1.Key_KEY_SIGNING, Algorithm: algorithm, DelaySeconds: delaySeconds})
	return err
}

func (r *rig) wantSigner(phase rotationv1.Phase, algorithm string) {
	r.Helper()
	r.want(phase, "")
	for name := range r.services {
		if got := must(serviceaccount.ParseKeys(r.keys(name).Signing)).Algorithm(); got != algorithm {
			r.Fatalf("%s signs with %s, want %s", name, got, algorithm)
		}
	}
}

func (r *rig) accepted(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func TestAlgorithmAndDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, objectstest.NewReplica())
		r.pass(1)
		r.refused(r.beginSigning("HS256", nil), "use ES256 or RS256")
		r.accepted(r.beginSigning("RS256", new(uint32(60))))
		r.with(func() { r.leader = "s2" })
		r.pass(55)
		r.wantSigner(rotationv1.Phase_PHASE_TRUST, "ES256")
		r.refused(r.beginSigning("ES256", nil), "another algorithm")
		r.pass(30)
		r.wantSigner(rotationv1.Phase_PHASE_READY, "RS256")
		r.refused(r.beginSigning("", new(uint32(60))), "cannot be delayed: run `muster rotate finish`")
		r.accepted(r.finish(rotationv1.Key_KEY_SIGNING))
		r.pass(100)

		// The next key keeps the algorithm, and its delay can be ended.
		r.accepted(r.beginSigning("", new(uint32(3600))))
		r.pass(20)
		r.wantSigner(rotationv1.Phase_PHASE_TRUST, "RS256")
		r.accepted(r.beginSigning("", new(uint32(0))))
		r.pass(20)
		r.wantSigner(rotationv1.Phase_PHASE_READY, "RS256")
	})
}
