package enrollment

import (
	"context"
	"crypto/x509"
	"iter"
	"maps"
	"slices"

	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// maxBatch bounds the records of one transaction. The next call handles the rest.
const maxBatch = 1000

// Adopt records connected nodes that the state does not know: they got their certificate without a token or
// before the cluster kept records, or joined after the backup that the cluster was restored from.
// The certificates must be those of TLS peers, and verify must check one against the CA.
func Adopt(ctx context.Context, replica Replica, certificates iter.Seq[*x509.Certificate], verify func(*x509.Certificate) error) error {
	view := replica.Store().View()
	puts := map[string]*storev1.Operation{}
	for certificate := range certificates {
		id := pki.IdentityOf(certificate)
		name := id.NodeName()
		if name == "" || len(puts) == maxBatch {
			continue
		}
		r, err := Get(view, NodesTable, name)
		if err != nil {
			return err
		}
		if (r.Revision == 0 || r.Generation < id.Generation) && NodeExists(view, name) && verify(certificate) == nil {
			r.Generation, r.Keys, r.Revoked, r.expires = id.Generation, []string{pki.PinOf(certificate)}, false, 0
			puts[name] = r.put()
		}
	}
	return apply(ctx, replica, slices.Collect(maps.Values(puts))...)
}

// Expire makes the record of a deleted Node expire after its last certificate, which cannot be
// renewed. It reverts that if the Node registers again.
func Expire(ctx context.Context, replica Replica) error {
	view := replica.Store().View()
	var puts []*storev1.Operation
	for entry := range view.List(NodesTable, "") {
		exists := NodeExists(view, entry.Key.Name)
		if exists == (entry.Expires == 0) || len(puts) == maxBatch {
			continue
		}
		r, err := Get(view, NodesTable, entry.Key.Name)
		if err != nil {
			return err
		}
		if r.Revoked {
			continue
		}
		r.expires = 0
		if !exists {
			r.expires = certificatesExpiredBy()
		}
		puts = append(puts, r.put())
	}
	return apply(ctx, replica, puts...)
}
