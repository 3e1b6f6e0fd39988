package builder

import (
	"context"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// RemoteDigest looks a tag up in its registry, with the logins of the user's tools.
func RemoteDigest(ctx context.Context, tag string) (string, error) {
	reference, err := name.ParseReference(tag)
	if err != nil {
		return "", err
	}
	found, err := remote.Head(reference, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain))
	if err != nil {
		return "", err
	}
	return found.Digest.String(), nil
}
