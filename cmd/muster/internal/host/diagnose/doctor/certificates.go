package doctor

import (
	"context"

	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

// readCertificates finds the most urgent certificate among the members in dataDir.
func readCertificates(dataDir string) Reading[certificates.Certificate] {
	return func(context.Context) (certificates.Certificate, error) {
		members, err := datadir.Members(dataDir)
		if err != nil {
			return certificates.Certificate{}, err
		}
		all, err := certificates.OfMembers(members...)
		return certificates.Worst(all), err
	}
}

func evaluateCertificates(worst certificates.Certificate) Finding {
	if worst.Status == certificates.OK {
		return passed("No certificate expires soon; " + worst.String() + ".")
	}
	f := Finding{Status: Warning, Detail: "In " + worst.File + ", " + worst.String() + ".", Remedy: "As root, " + worst.Remedy() + "."}
	if !worst.Status.Usable() {
		f.Status = Failed
	}
	return f
}
