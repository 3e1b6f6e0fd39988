package machines

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/join"
	"github.com/musterhq/muster/internal/pki"
)

// ExpireNode gives the machine's node a certificate that is over, by the authority that a
// server of the cluster has.
func (m *Machine) ExpireNode(t *testing.T, server *Machine) {
	t.Helper()
	ca, err := pki.LoadCA(join.PKIDir(filepath.Join(server.Dir, "var/lib/muster/server")))
	if err != nil {
		t.Fatal(err)
	}
	pair, err := join.LoadPair(filepath.Join(m.Dir, "var/lib/muster/agent"), "node")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(pair.Identity(), nil, -time.Second)
	if err == nil {
		err = pair.Replace(cert, key)
	}
	if err != nil {
		t.Fatal(err)
	}
}
