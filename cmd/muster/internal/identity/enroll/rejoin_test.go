package enroll_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/identity/enroll"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
)

func TestKnownRevocationRejoinsOnlyWithNewToken(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cluster, err := provision.NewCluster("c")
	must(err)
	dir := t.TempDir()
	must(cluster.WriteNode(dir, "n1", []string{"127.0.0.1"}))
	m, err := join.LoadMembership(dir)
	must(err)
	m.Token = "old"
	must(m.Save(dir))

	ctx, cancel := context.WithCancel(t.Context())
	cancel() // An attempt to rejoin fails with its cause.
	for id, want := range map[string]error{"old": nil, "new": join.ErrRevoked} {
		_, err := enroll.Ensure(ctx, enroll.Request{
			Kind:    enroll.Kind{Name: "node", Pair: provision.NodePair, Identity: pki.NodeIdentity},
			Name:    "n1",
			DataDir: dir,
			Token:   join.Token{Addresses: []string{"127.0.0.1:1"}, Pin: cluster.CA.Pin(), ID: id, Secret: "secret"}.String(),
			Revoked: true,
			Logger:  slog.New(slog.DiscardHandler),
		})
		if !errors.Is(err, want) {
			t.Errorf("with the %s token: got %v, want %v", id, err, want)
		}
	}
}
