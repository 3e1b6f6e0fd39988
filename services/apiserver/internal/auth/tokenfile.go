package auth

import (
	"context"

	"k8s.io/apiserver/pkg/authentication/token/tokenfile"

	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/security/access"
)

// TokenFile holds the static tokens of kube-apiserver's --token-auth-file. They neither expire nor can be revoked, so
// only test clusters have them. The zero value has no tokens.
type TokenFile struct{ tokens *tokenfile.TokenAuthenticator }

// ReadTokenFile reads a CSV file. An empty path gives no tokens.
func ReadTokenFile(path string) (TokenFile, error) {
	if path == "" {
		return TokenFile{}, nil
	}
	tokens, err := tokenfile.NewCSV(path)
	if err != nil {
		return TokenFile{}, badflag.Errorf("token-auth-file", `--token-auth-file: %w: specify a file with lines of the form TOKEN,USER,UID,"GROUP,GROUP"`, err)
	}
	return TokenFile{tokens}, nil
}

func (f TokenFile) user(ctx context.Context, secret string) (access.User, bool) {
	if f.tokens == nil {
		return access.User{}, false
	}
	found, ok, err := f.tokens.AuthenticateToken(ctx, secret)
	if err != nil || !ok {
		return access.User{}, false
	}
	return access.User{Name: found.User.GetName(), UID: found.User.GetUID(), Groups: found.User.GetGroups()}, true
}
