package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/distribution/reference"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/text/printable"
)

// PullService pins a service's image, and has the service's node pull it.
func (p *Provider) PullService(ctx context.Context, config types.ServiceConfig, policy string) error {
	onlyIfMissing := slices.Contains([]string{types.PullPolicyMissing, types.PullPolicyIfNotPresent}, policy)
	if !onlyIfMissing || isLatest(config.Image) {
		if err := p.pull(ctx, config); err != nil {
			return fmt.Errorf("service %s: %w", config.Name, err)
		}
	}
	pinned := cmp.Or(p.Record.Images[config.Image].Reference, config.Image)
	i, err := p.pullOnNode(ctx, config.Name, pinned, corev1.PullIfNotPresent)
	if err != nil {
		return err
	}
	if i.readErr != nil {
		p.Report.Warnf("service %s: the next `up` pulls the image: %v", config.Name, i.readErr)
	}
	return nil
}

// ResolveOnNode returns the digest that a node pulls for a service's tag. It needs no access to a registry.
func (p *Provider) ResolveOnNode(ctx context.Context, config types.ServiceConfig) (string, error) {
	i, err := p.pullOnNode(ctx, config.Name, config.Image, corev1.PullAlways)
	if failed, ok := errors.AsType[*verdict.ServiceError](err); ok {
		return "", errors.New(printable.Escape(failed.Fault.Why.Explanation))
	}
	if err != nil {
		return "", err
	}
	_, digest, found := strings.Cut(i.imageID, "@")
	if !found {
		cause := cmp.Or(i.readErr, errors.New("the node reports no digest"))
		if p.Local == nil {
			return "", cause
		}
		return "", fmt.Errorf("cannot check for a new image %s (%w): change the image's tag, or name its digest", config.Image, cause)
	}
	return digest, nil
}

// pullOnNode has a node pull an image, preferably the node of the deployed service.
func (p *Provider) pullOnNode(ctx context.Context, name, image string, policy corev1.PullPolicy) (*inspection, error) {
	if err := p.CreateNamespace(ctx); err != nil {
		return nil, err
	}
	w := &appsv1.Deployment{}
	w.Name = translate.Name(name)
	w.Spec.Template.Spec.Containers = []corev1.Container{{Image: image, ImagePullPolicy: policy}}
	i := newInspection(&unit.Unit{Workload: w, Services: []workload.Service{{Name: name}}, Predecessors: p.UnitsOf(p.Before, []string{name})})
	return i, p.inspect(ctx, i)
}

func isLatest(image string) bool {
	named, err := reference.ParseDockerRef(image)
	return err == nil && strings.HasSuffix(named.String(), ":latest")
}
