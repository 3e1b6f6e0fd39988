package host

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
)

// joined returns the data directory of a member, and a token of its cluster.
func joined(t *testing.T) (dir, token string) {
	t.Helper()
	dir = t.TempDir()
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssuePair(pki.NodeIdentity("n1"), nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := pair.Save(join.PKIDir(dir), "node"); err != nil {
		t.Fatal(err)
	}
	if err := (join.Membership{Name: "n1", ClusterID: "c1", GossipKey: []byte("key")}).Save(dir); err != nil {
		t.Fatal(err)
	}
	return dir, join.Token{Addresses: []string{"10.0.0.1:6442"}, Pin: ca.Pin(), ID: "id", Secret: "secret"}.String()
}

func TestUsedTokenIsRemoved(t *testing.T) {
	dir, token := joined(t)
	_, foreign := joined(t)
	words := strings.NewReplacer("TOKEN", token, "FOREIGN", foreign, "USED", fmt.Sprintf(usedTokenComment, sha256.Sum256([]byte(token))))
	for before, after := range map[string]string{
		"# Mine\r\nname: a\r\njoin: TOKEN\r\n\r\n# Labels\r\nnode-labels: {a: b}": "# Mine\r\nname: a\r\nUSED\r\n\r\n# Labels\r\nnode-labels: {a: b}",
		"join:\n  TOKEN\nname: a\njoin: 'TOKEN' # again\n":                        "USED\nname: a\nUSED\n",
		"join: TOKEN\njoin: FOREIGN\n":                                            "join: TOKEN\njoin: FOREIGN\n",
		"{name: a, join: TOKEN}\n":                                                "{name: a, join: TOKEN}\n",
	} {
		path := filepath.Join(t.TempDir(), "muster.yaml")
		if err := os.WriteFile(path, []byte(words.Replace(before)), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := forgetToken(path, dir, t.TempDir()); err != nil {
			t.Errorf("%q with a component that has not joined: %v", before, err)
		}
		if got, _ := os.ReadFile(path); string(got) != words.Replace(before) {
			t.Errorf("%q was changed before all components have joined", before)
		}
		err := forgetToken(path, dir)
		got, _ := os.ReadFile(path)
		if string(got) != words.Replace(after) || (err != nil) != (before[0] == '{') {
			t.Errorf("%q became %q: %v", before, got, err)
		}
	}
}
