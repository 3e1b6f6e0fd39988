package server

import (
	"context"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/manifestdir"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
)

// applyManifests applies the manifests directory until ctx ends.
func (s *controlPlane) applyManifests(ctx context.Context) error {
	identity := pki.Identity{User: "muster:manifests:" + s.membership.Name, Groups: []string{pki.GroupAdmins}}
	return manifestdir.Run(ctx, manifestdir.Config{
		Dir: s.config.ManifestsDir, Server: s.membership.Name, Logger: s.config.Logger.With("component", "manifests"),
		Connect: func() (*sdk.Client, error) {
			// Each connection has a new certificate, so there is none to store, renew or rotate.
			pair, err := s.authority.IssuePair(identity, nil, time.Hour)
			if err != nil {
				return nil, err
			}
			return sdk.Dial(sdk.Config{Servers: s.apiAddresses(), TLS: pair.PeerTLS(pki.IsServer, "h2"), UserAgent: manifestdir.FieldManager, FirstConnectTimeout: -1})
		},
	})
}
