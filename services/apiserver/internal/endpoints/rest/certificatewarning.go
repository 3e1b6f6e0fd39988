package rest

import (
	"net/http"
	"time"

	"github.com/musterhq/muster/internal/security/pki"
)

// warnExpiring adds a warning if the caller's certificate expires soon. kubectl prints it, which is the only
// notice for a user who runs no muster command.
func warnExpiring(w http.ResponseWriter, r *http.Request) {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return
	}
	if leaf, now := r.TLS.PeerCertificates[0], time.Now(); pki.NeedsExpiryWarning(leaf, now) {
		addWarning(w, "your client certificate "+pki.DescribeExpiry(leaf.NotAfter, now)+": administrators can renew theirs with `muster certificate renew`")
	}
}
