package enrollment_test

import (
	"crypto/x509"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func changeNode(t *testing.T, replica *objectstest.Replica, action storev1.Action) {
	must(replica.Apply(t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{{Key: &storev1.Key{Resource: "nodes", Name: "n1"}, Action: action}}}))
}

func pairOf(ca *pki.CA, generation uint64) *pki.KeyPair {
	id := pki.NodeIdentity("n1")
	id.Generation = generation
	return must(ca.IssuePair(id, nil, time.Hour))
}

func TestAdopt(t *testing.T) {
	ca, replica := must(pki.NewCA("test")), objectstest.NewReplica()
	changeNode(t, replica, storev1.Action_ACTION_PUT)
	released, successor := pairOf(ca, 0), pairOf(ca, 7)
	expect := func(connected *pki.KeyPair, keys ...string) {
		t.Helper()
		err := enrollment.Adopt(t.Context(), replica, slices.Values([]*x509.Certificate{connected.Leaf()}), released.Verify)
		if got := must(enrollment.Get(replica.Store().View(), enrollment.NodesTable, "n1")); err != nil || !slices.Equal(got.Keys, keys) {
			t.Errorf("keys %v (%v), want %v", got.Keys, err, keys)
		}
	}
	expect(pairOf(must(pki.NewCA("other")), 9))
	expect(released, pki.PinOf(released.Leaf()))
	expect(successor, pki.PinOf(successor.Leaf()))
	expect(released, pki.PinOf(successor.Leaf()))
	if err := enrollment.Check(replica.Store().View(), released.Leaf()); !errors.Is(err, join.ErrRevoked) {
		t.Errorf("the predecessor's certificate: %v", err)
	}
}

func TestARecordOutlastsTheCertificatesOfADeletedNode(t *testing.T) {
	replica := objectstest.NewReplica()
	if err := must(enrollment.Get(replica.Store().View(), enrollment.NodesTable, "n1")).Save(t.Context(), replica); err != nil {
		t.Fatal(err)
	}
	expiresAfter := func(action storev1.Action) int64 {
		changeNode(t, replica, action)
		if err := enrollment.Expire(t.Context(), replica); err != nil {
			t.Fatal(err)
		}
		entry, _ := replica.Store().View().Get(state.Key{Resource: enrollment.NodesTable, Name: "n1"})
		return entry.Expires
	}
	if got := expiresAfter(storev1.Action_ACTION_DELETE); got < time.Now().Add(pki.CertificateLife).Unix() {
		t.Errorf("the record of a deleted Node expires at %d", got)
	}
	if got := expiresAfter(storev1.Action_ACTION_PUT); got != 0 {
		t.Errorf("the record of a Node that registered again expires at %d", got)
	}
}
