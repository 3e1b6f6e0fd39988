package server

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/pki"
)

func TestCertificateFollowsTheSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		identity := Identity{DataDir: filepath.Join(t.TempDir(), "server"), Name: "s1", AdvertiseAddress: "192.0.2.1", ClusterName: "c", TLSNames: []string{"own.example.com"}}
		if err := identity.Init(); err != nil {
			t.Fatal(err)
		}
		authority, err := pki.LoadCA(join.PKIDir(identity.DataDir))
		if err != nil {
			t.Fatal(err)
		}
		load := func() *pki.KeyPair {
			own, err := join.LoadPair(identity.DataDir, provision.ServerPair)
			if err != nil {
				t.Fatal(err)
			}
			return own
		}
		s := &controlPlane{own: load(), authority: authority, settings: settings.NewLive(), logger: slog.New(slog.DiscardHandler)}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = s.followTLSNames(ctx) }()
		set := func(names ...string) (failure string) {
			s.settings.Set(settings.Overrides{TLSNames: &names})
			synctest.Wait()
			failures, _ := s.settings.Failures()
			return failures["tls-san"]
		}
		if set("api.example.com:6443") == "" {
			t.Error("an invalid name is not reported")
		}
		if failure := set("API.example.com", "203.0.113.7"); failure != "" {
			t.Error(failure)
		}
		if missing := missingNames(load().Leaf(), "own.example.com", "api.example.com", "203.0.113.7"); len(missing) > 0 {
			t.Errorf("the certificate does not name %v", missing)
		}
	})
}

func TestSettingsAreCheckedLikeFlags(t *testing.T) {
	s := &controlPlane{membership: join.Membership{Networking: clusternetwork.Default()}}
	for key, value := range map[string]string{"tls-san": "api.example.com:6443", "load-balancer-pool": "10.96.0.20-10.96.0.30"} {
		changed, err := settings.Parse(settings.Values{key: value})
		if err != nil {
			t.Fatal(err)
		}
		if s.checkSettings(changed) == nil {
			t.Errorf("%s=%s is accepted", key, value)
		}
	}
}
