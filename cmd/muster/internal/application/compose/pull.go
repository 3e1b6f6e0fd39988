package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/distribution/reference"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/text/printable"
)

// PullOptions are the flags of `muster compose pull`.
type PullOptions struct {
	// Policy replaces each service's pull_policy, unless it is "".
	Policy                          string
	IgnoreBuildable, IgnoreFailures bool
}

// PullImages has nodes pull the current images of the services, and records their digests for the next `up`.
func (c *Client) PullImages(ctx context.Context, sel Selection, o PullOptions) error {
	return c.pinImages(ctx, sel, UpOptions{}, func(ctx context.Context, s *imageProvider, config types.ServiceConfig) error {
		policy := cmp.Or(o.Policy, config.PullPolicy)
		isBuilt := s.isBuilt(config)
		if config.Image == "" || policy == types.PullPolicyNever || policy == types.PullPolicyBuild || (isBuilt && o.IgnoreBuildable) {
			c.Report.Progress(config.Name, "skipped")
			return nil
		}
		before := maps.Clone(s.remembered.Images)
		err := s.pullService(ctx, config, policy)
		if err == nil {
			c.Report.Progress(config.Name, "pulled")
			return nil
		}
		s.remembered.Images = before
		if isBuilt {
			err = fmt.Errorf("%w; the project builds this image, so add --ignore-buildable, and run `muster compose build`", err)
		}
		if o.IgnoreFailures {
			c.Report.Warnf("%v", err)
			return nil
		}
		return err
	})
}

// pinImages calls pin for each selected service, and then stores the digests. It translates nothing, so it also
// works for a project that needs --skip, and changes no workload.
func (c *Client) pinImages(ctx context.Context, sel Selection, options UpOptions,
	pin func(context.Context, *imageProvider, types.ServiceConfig) error) error {
	names, err := sel.Names()
	if err != nil {
		return err
	}
	return c.watch(ctx, watched.AllKinds, func(ctx context.Context, v *watched.View) error {
		d := &deployment{Client: c, UpOptions: options, file: *sel.File, view: v, before: v.Now(), plan: &translate.Plan{}}
		if err := errors.Join(d.readCluster(ctx), d.checkOwners()); err != nil {
			return err
		}
		s := &imageProvider{deployment: d, local: map[string]*builder.Image{}}
		if err := s.findRegistry(ctx); err != nil {
			return err
		}
		before := maps.Clone(d.remembered.Images)
		var errs []error
		for _, name := range names {
			errs = append(errs, pin(ctx, s, d.file.AllServices()[name]))
			if ctx.Err() != nil {
				return errors.New("interrupted: repeat the command to continue")
			}
		}
		maps.DeleteFunc(d.remembered.Images, func(name string, image pinnedImage) bool { return image == before[name] })
		return errors.Join(append(errs, d.storeImages(ctx))...)
	})
}

// storeImages adds the remembered images to the current record, which an `up` may have changed during a long build.
func (d *deployment) storeImages(ctx context.Context) error {
	current, err := d.record(d.view.Now())
	if err != nil || len(d.remembered.Images) == 0 {
		return err
	}
	maps.Copy(current.Images, d.remembered.Images)
	m, err := newManifest(d.recordManifest(current))
	if err != nil {
		return err
	}
	if err := d.createNamespace(ctx); err != nil {
		return err
	}
	return d.commit(ctx, []step{m.step()})
}

// pullService pins a service's image, and has the service's node pull it.
func (s *imageProvider) pullService(ctx context.Context, config types.ServiceConfig, policy string) error {
	onlyIfMissing := slices.Contains([]string{types.PullPolicyMissing, types.PullPolicyIfNotPresent}, policy)
	if !onlyIfMissing || isLatest(config.Image) {
		if err := s.pull(ctx, config); err != nil {
			return fmt.Errorf("service %s: %w", config.Name, err)
		}
	}
	pinned := cmp.Or(s.remembered.Images[config.Image].Reference, config.Image)
	i, err := s.pullOnNode(ctx, config.Name, pinned, corev1.PullIfNotPresent)
	if err != nil {
		return err
	}
	if i.readErr != nil {
		s.Report.Warnf("service %s: the next `up` pulls the image: %v", config.Name, i.readErr)
	}
	return nil
}

// resolveOnNode returns the digest that a node pulls for a service's tag. It needs no access to a registry.
func (s *imageProvider) resolveOnNode(ctx context.Context, config types.ServiceConfig) (string, error) {
	i, err := s.pullOnNode(ctx, config.Name, config.Image, corev1.PullAlways)
	if failed, ok := errors.AsType[*serviceError](err); ok {
		return "", errors.New(printable.Escape(failed.fault.Text))
	}
	if err != nil {
		return "", err
	}
	_, digest, found := strings.Cut(i.imageID, "@")
	if !found {
		cause := cmp.Or(i.readErr, errors.New("the node reports no digest"))
		if s.Local == nil {
			return "", cause
		}
		return "", fmt.Errorf("cannot check for a new image %s (%w): change the image's tag, or have an administrator "+
			"bind you to a ClusterRole with nonResourceURLs [/v2/*] and verbs [get]", config.Image, cause)
	}
	return digest, nil
}

// pullOnNode has a node pull an image, preferably the node of the deployed service.
func (s *imageProvider) pullOnNode(ctx context.Context, name, image string, policy corev1.PullPolicy) (*inspection, error) {
	if err := s.createNamespace(ctx); err != nil {
		return nil, err
	}
	w := &appsv1.Deployment{}
	w.Name = translate.Name(name)
	w.Spec.Template.Spec.Containers = []corev1.Container{{Image: image, ImagePullPolicy: policy}}
	i := newInspection(&unit{workload: w, services: []workload.Service{{Name: name}}, predecessors: s.unitsOf(s.before, []string{name})})
	return i, s.inspect(ctx, i)
}

func isLatest(image string) bool {
	named, err := reference.ParseDockerRef(image)
	return err == nil && strings.HasSuffix(named.String(), ":latest")
}
