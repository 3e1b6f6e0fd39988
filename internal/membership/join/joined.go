package join

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/internal/security/pki"
)

// HasJoined reports whether a data directory is a member of a token's cluster, and no longer needs the token.
func HasJoined(dataDir, text string) bool {
	token, invalid := ParseToken(text)
	m, unread := LoadMembership(dataDir)
	caPEM, missing := os.ReadFile(filepath.Join(PKIDir(dataDir), "ca.crt"))
	if errors.Join(invalid, unread, missing) != nil || m.Moving {
		return false
	}
	return pki.CheckPin(caPEM, token.Pin) == nil || pki.Retired(PKIDir(dataDir), token.Pin)
}
