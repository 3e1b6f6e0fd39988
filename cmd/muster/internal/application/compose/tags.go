package compose

import (
	"context"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/follow"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

// TagUsers returns the deployed services by the tags of their images. The stopped services have the tag "".
func (c *Client) TagUsers(ctx context.Context) (map[string]follow.Users, error) {
	users := map[string]follow.Users{}
	err := c.Watch(ctx, watched.RunningKinds, func(_ context.Context, v *watched.View) error {
		s := v.Now()
		for _, u := range c.Deployed(s) {
			if u.Workload.GetAnnotations()[inventorymeta.Annotation] != "" { // Manifests have taken it over.
				continue
			}
			for _, svc := range u.Services {
				tag, user := follow.UserOf(s, u.Workload, svc)
				users[tag] = append(users[tag], user)
			}
		}
		return nil
	})
	return users, err
}

// ResolveTag returns the digest that a service's node pulls for a tag, with the namespace's pull Secrets.
func (c *Client) ResolveTag(ctx context.Context, service, tag string) (digest string, err error) {
	err = c.Watch(ctx, watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		d := c.newDeployment(v, File{}, UpOptions{})
		_, err := sdk.Get[*corev1.Namespace](ctx, c.API, "", c.Namespace)
		d.NewNamespace = apierrors.IsNotFound(err)
		config := types.ServiceConfig{Name: service,
			Image: tag}
		digest, err = d.images.ResolveOnNode(ctx, config)
		return err
	})
	return digest, err
}
