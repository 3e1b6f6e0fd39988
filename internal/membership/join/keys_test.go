package join_test

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

// rotating is a cluster that tells a node the same until the test changes it.
type rotating struct {
	signer   *pki.CA
	want     atomic.Pointer[rotationv1.SyncResponse]
	reported atomic.Pointer[rotationv1.SyncRequest]
}

func (r *rotating) Sync(_ context.Context, reported *rotationv1.SyncRequest, _ ...grpc.CallOption) (*rotationv1.SyncResponse, error) {
	r.reported.Store(reported)
	return r.want.Load(), nil
}

func (r *rotating) Renew(_ context.Context, request *clusterv1.RenewRequest) (*clusterv1.RenewResponse, error) {
	certificate, err := r.signer.SignRequest(request.GetCsrDer(), pki.NodeIdentity("n1"), nil, time.Hour)
	return &clusterv1.RenewResponse{CertificatePem: certificate}, err
}

func succeeded[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestKeepKeys(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		dir, old, next := t.TempDir(), succeeded(pki.NewCA("c")), succeeded(pki.NewCA("c"))
		m := join.Membership{Name: "n1", ClusterID: "c", GossipKey: bytes.Repeat([]byte{1}, 32)}
		pair, gossipKey := succeeded(old.IssuePair(pki.NodeIdentity("n1"), nil, time.Hour)), bytes.Repeat([]byte{2}, 32)
		if err := pair.Save(join.PKIDir(dir), "node"); err != nil || m.Save(dir) != nil {
			t.Fatal("not saved", err)
		}
		cluster := &rotating{signer: next}
		cluster.want.Store(&rotationv1.SyncResponse{})
		holder := join.Holder{DataDir: dir, Membership: m, KeyPair: pair, Renewer: cluster, Keyring: succeeded(m.Keyring(dir))}
		go func() { _ = join.KeepKeys(t.Context(), slog.New(slog.DiscardHandler), holder, cluster) }()

		both := slices.Concat(old.CertificatePEM(), next.CertificatePEM())
		for _, step := range []struct {
			want      *rotationv1.SyncResponse
			confirmed uint64
			issuer    string
		}{
			{&rotationv1.SyncResponse{Step: 1, CaPem: both}, 1, old.Pin()},
			{&rotationv1.SyncResponse{Step: 2, CaPem: next.CertificatePEM()}, 1, old.Pin()}, // It would lock itself out.
			{&rotationv1.SyncResponse{Step: 3, CaPem: both, Issuer: next.Pin()}, 3, next.Pin()},
			{&rotationv1.SyncResponse{Step: 4, GossipKeys: [][]byte{{1}}}, 3, next.Pin()},
			{&rotationv1.SyncResponse{Step: 5, CaPem: next.CertificatePEM(), GossipKeys: [][]byte{gossipKey}}, 5, next.Pin()},
		} {
			cluster.want.Store(step.want)
			synctest.Sleep(time.Minute)
			reported, onDisk := cluster.reported.Load(), succeeded(join.LoadPair(dir, "node"))
			if reported.GetStep() != step.confirmed || onDisk.Issuer() != step.issuer || (reported.GetProblem() == "") != (step.confirmed == step.want.GetStep()) {
				t.Fatalf("step %d: told %v with a certificate by %s", step.want.GetStep(), reported, onDisk.Issuer())
			}
		}
		if pair.Verify(succeeded(old.IssuePair(pki.AdminIdentity(), nil, time.Hour)).Leaf()) == nil {
			t.Error("the old CA is still trusted")
		}
		if keys := succeeded(m.Keyring(dir)).Keys(); len(keys) != 1 || !bytes.Equal(keys[0], gossipKey) {
			t.Errorf("gossip keys after a restart: %v", keys)
		}
		if err := join.Again(dir, join.Token{Addresses: []string{"10.0.0.1:6442"}, Pin: old.Pin(), ID: "i", Secret: "s"}.String()); err != nil {
			t.Errorf("a start with the token that it joined by: %v", err)
		}
	})
}

func TestSuperseded(t *testing.T) {
	cas := []*pki.CA{succeeded(pki.NewCA("c")), succeeded(pki.NewCA("c"))}
	for issuer, by := range cas {
		pair := succeeded(by.IssuePair(pki.NodeIdentity("n1"), nil, time.Hour))
		if err := pair.Trust(cas[0].Bundle().With(cas[1].Bundle())); err != nil {
			t.Fatal(err)
		}
		for pinned, of := range cas {
			token := join.Token{Addresses: []string{"10.0.0.1:6442"}, Pin: of.Pin(), ID: "i", Secret: "s"}
			if got := join.Superseded(pair, token.String()); got != (issuer == 0 && pinned == 1) {
				t.Errorf("a certificate of CA %d and a token of CA %d: %v", issuer, pinned, got)
			}
		}
	}
}
