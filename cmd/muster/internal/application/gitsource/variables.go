package gitsource

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

// EnvFile returns a source's variables as the text of .env. It returns nil if the source's Secret is missing, or if the
// user may not read it.
func (c *Client) EnvFile(ctx context.Context, id ID) (*string, error) {
	secret, err := getOptional[*corev1.Secret](ctx, c, id.Namespace, gitstatus.Name(id.Name))
	if apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil || secret == nil || !id.owns(secret) {
		return nil, err
	}
	return new(string(secret.Data[settings.EnvFile])), nil
}
