package restore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
)

// probes is how often a silent server is probed. Each probe waits a second.
const probes = 3

// checkOriginalIsDown keeps two clusters from running the same applications. It probes the addresses in the kubeconfig,
// and those in the backup, because the computer may be new too. Only the original's CA counts as a response.
func (r *Restore) checkOriginalIsDown(ctx context.Context) error {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(r.contents.CA)
	anonymous := &sdk.Config{TLS: &tls.Config{RootCAs: roots, NextProtos: []string{"h2"}, MinVersion: tls.VersionTLS13}}
	ways := append(kubeconfig.ContextsOf(r.Kubeconfig, r.contents.CA), kubeconfig.Access{ByToken: anonymous, GRPC: r.contents.Servers})
	for range probes {
		for _, access := range ways {
			responses := endpoints.Probe(ctx, access, access.GRPC)
			if len(responses) > 0 {
				return fmt.Errorf("the original cluster still responds at %s, and a copy would run the same applications with the same credentials. "+
					"To replace lost machines, use `muster machine replace`. To restore, shut the remaining machines down first. "+
					"To test the backup, add --rehearsal", list(slices.Sorted(maps.Keys(responses))))
			}
		}
	}
	return context.Cause(ctx)
}

// Supersede gives the lost cluster's kubeconfig entries to the restored cluster.
func (r *Restore) Supersede(access kubeconfig.Access) error {
	if r.Rehearsal {
		return nil
	}
	return kubeconfig.Supersede(r.Kubeconfig, r.contents.CA, access)
}

// originalName returns the name of the cluster in the backup.
func (r *Restore) originalName() string {
	bundle, err := pki.ParseBundle(r.contents.CA)
	if err != nil || len(bundle) == 0 {
		return "muster"
	}
	return strings.TrimSuffix(bundle[0].Subject.CommonName, " CA")
}
