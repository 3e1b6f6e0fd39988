package cluster_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (f *fixture) apply(t *testing.T, operation *storev1.Operation) {
	must(f.replica.Apply(t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{operation}}))
}

// withNode starts a cluster with the Node n1.
func withNode(t *testing.T) *fixture {
	f := start(t)
	must(f.replica.RaiseLevel(t.Context(), level.Floor))
	f.apply(t, &storev1.Operation{Key: &storev1.Key{Resource: "nodes", Name: "n1"}, Action: storev1.Action_ACTION_PUT})
	return f
}

// rejoin joins as n1 with a previous identity, which may be nil, and returns the response's code.
func (f *fixture) rejoin(t *testing.T, previous *pki.KeyPair) codes.Code {
	t.Helper()
	dir := t.TempDir()
	if previous != nil {
		if err := previous.Save(join.PKIDir(dir), "node"); err != nil {
			t.Fatal(err)
		}
	}
	_, err := join.Join(t.Context(), join.Request{Token: f.token(t), Role: node, Name: "n1", Previous: join.LoadPrevious(dir, "node")})
	if refused := (*join.RefusedError)(nil); errors.As(err, &refused) {
		return refused.Code
	}
	return status.Code(err)
}

// The certificates have no generation, like those of a node that has joined an old release.
func TestOnlyTheNodeGetsItsName(t *testing.T) {
	f := withNode(t)
	for _, c := range []struct {
		name     string
		previous *pki.KeyPair
		want     codes.Code
	}{
		{"no key", nil, codes.AlreadyExists},
		{"another node's key", f.pair(t, pki.NodeIdentity("n2")), codes.AlreadyExists},
		{"another CA's certificate", must(must(pki.NewCA("test")).IssuePair(pki.NodeIdentity("n1"), nil, time.Hour)), codes.AlreadyExists},
		{"an expired certificate", must(f.ca.IssuePair(pki.NodeIdentity("n1"), nil, -time.Minute)), codes.OK},
	} {
		if got := f.rejoin(t, c.previous); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
	if f.replica.store.View().Count(enrollment.NodesTable, "") == 0 {
		t.Error("no record is stored")
	}
}

func TestAProofNeedsThePrivateKey(t *testing.T) {
	f := withNode(t)
	certificate := f.pair(t, pki.NodeIdentity("n1")).Leaf()
	_, csr, err := pki.NewRequest()
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.as(t, f.pair(t, pki.NodeIdentity("n2"))).Join(t.Context(), &clusterv1.JoinRequest{
		Secret: f.token(t).Proof(), Role: node, Name: "n1", CsrDer: csr, Level: level.Max,
		Proof: &clusterv1.KeyProof{PublicKeyDer: certificate.RawSubjectPublicKeyInfo, CertificateDer: certificate.Raw, Signature: certificate.Signature},
	})
	if status.Code(err) != codes.AlreadyExists {
		t.Errorf("join with only the certificate: %v", err)
	}
}

func TestANodeRejoinsARestoredCluster(t *testing.T) {
	f, former := withNode(t), must(pki.NewCA("former"))
	published := corev1.ConfigMap{Data: map[string]string{"ca.crt": string(former.CertificatePEM())}}
	f.apply(t, &storev1.Operation{
		Key:    &storev1.Key{Resource: "configmaps", Namespace: "kube-system", Name: "kube-root-ca.crt"},
		Action: storev1.Action_ACTION_PUT, Value: must(published.Marshal()),
	})
	f.apply(t, cluster.RestoredFrom(f.replica.store.View(), "former"))
	own := must(former.IssuePair(pki.NodeIdentity("n1"), nil, time.Hour))
	if got := f.rejoin(t, nil); got != codes.AlreadyExists {
		t.Errorf("another machine: %v", got)
	}
	for range 2 { // The first response is lost.
		if got := f.rejoin(t, own); got != codes.OK {
			t.Errorf("the node: %v", got)
		}
	}
	if got := f.rejoin(t, must(former.IssuePair(pki.NodeIdentity("n1"), nil, time.Hour))); got != codes.AlreadyExists {
		t.Errorf("another key of the former CA, after the node is back: %v", got)
	}
}

func TestARemovedServerCannotDisplaceItsSuccessor(t *testing.T) {
	f := withNode(t)
	removed := f.pair(t, pki.ServerIdentity("s2"))
	successor := must(join.Join(t.Context(), join.Request{Token: f.token(t, server), Role: server, Name: "s2"})).KeyPair
	must(f.as(t, successor).AddServer(t.Context(), &clusterv1.AddServerRequest{Id: "s2", RaftAddress: "127.0.0.3:6444"}))
	_, err := f.as(t, removed).AddServer(t.Context(), &clusterv1.AddServerRequest{Id: "s2", RaftAddress: "127.0.0.2:6444"})
	if status.Code(err) != codes.AlreadyExists {
		t.Errorf("the removed server adds itself: %v", err)
	}
}

func TestAJoinNeedsAnUnusedHostnameLabel(t *testing.T) {
	f, long := withNode(t), strings.Repeat("a", 63)
	joins := func(name string, want bool) {
		t.Helper()
		_, err := join.Join(t.Context(), join.Request{Token: f.token(t), Role: node, Name: name})
		if (err == nil) != want || (err != nil && !strings.Contains(err.Error(), "same hostname label")) {
			t.Errorf("join as %s: %v", name, err)
		}
	}
	joins("n1"+strings.Repeat("-", 62)+"b", false)
	joins("n1-b", true)
	joins(long+"1", true)
	registration := &storev1.Key{Resource: "nodes", Name: long + "1"}
	f.apply(t, &storev1.Operation{Key: registration, Action: storev1.Action_ACTION_PUT})
	joins(long+"2", false)
	joins(long, false)

	volume := &storev1.Key{Resource: "persistentvolumes", Name: "pv"}
	f.apply(t, &storev1.Operation{Key: volume, Action: storev1.Action_ACTION_PUT, Index: []string{volumebinding.HostField + "=" + long}})
	f.apply(t, &storev1.Operation{Key: registration, Action: storev1.Action_ACTION_DELETE})
	joins(long+"2", false)
	joins(long+"1", true)
	f.apply(t, &storev1.Operation{Key: volume, Action: storev1.Action_ACTION_DELETE})
	joins(long+"2", true)

	// The record of a former rival does not keep a node from returning to its volumes.
	f.apply(t, &storev1.Operation{Key: volume, Action: storev1.Action_ACTION_PUT, Index: []string{volumebinding.HostField + "=" + long}})
	joins(long+"1", true)
	joins(long+"3", false)
}

func TestAMachineBelowTheFloorCannotJoin(t *testing.T) {
	f := start(t)
	_, csr, err := pki.NewRequest()
	if err != nil {
		t.Fatal(err)
	}
	client := f.as(t, f.pair(t, pki.NodeIdentity("n2")))
	for supported, want := range map[uint32]codes.Code{0: codes.InvalidArgument, level.Floor - 1: codes.InvalidArgument, level.Floor: codes.OK} {
		_, err := client.Join(t.Context(), &clusterv1.JoinRequest{Secret: f.token(t).Proof(), Role: node, Name: "n1", CsrDer: csr, Level: supported})
		if status.Code(err) != want || (err != nil && !strings.Contains(err.Error(), "too old for this cluster")) {
			t.Errorf("a node that supports level %d: %v, want %v", supported, err, want)
		}
	}
}
