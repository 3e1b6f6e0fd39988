package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// buildRegistry is the registry in the names of built images. The domain is private, so only the built-in registry has them.
const buildRegistry = "muster.internal"

// imageProvider provides the images of one run.
type imageProvider struct {
	*deployment
	targets []image.Target
	// local has the images that are known to be in the builder, by name.
	local map[string]*builder.Image
}

// provideImages builds or resolves the images of the selected services, and remembers their digests.
func (d *deployment) provideImages(ctx context.Context) error {
	s := &imageProvider{deployment: d, local: map[string]*builder.Image{}}
	for _, u := range d.units {
		for _, svc := range u.services {
			if err := s.provide(ctx, svc); err != nil {
				return unchanged(err)
			}
		}
	}
	return nil
}

func (s *imageProvider) provide(ctx context.Context, svc workload.Service) error {
	config := s.file.Services[svc.Name]
	if s.Local == nil {
		config.Build = nil
	}
	isBuilt := s.Local != nil && s.isBuilt(config)
	wantsPull := (s.Pull || config.PullPolicy == types.PullPolicyAlways) && s.Pins[config.Image] == ""
	mustBuild := s.Build && isBuilt
	pulls := wantsPull && config.Image != "" && !mustBuild
	if !pulls && config.Build == nil {
		return nil
	}
	if err := s.findRegistry(ctx); err != nil {
		return err
	}
	if pulls {
		err := s.pull(ctx, config)
		switch {
		case err == nil:
			return nil
		case s.Pull && !isBuilt:
			return fmt.Errorf("service %s: %w", svc.Name, err)
		case !isBuilt:
			s.Report.Warnf("service %s: %v", svc.Name, err)
		}
	}
	if config.Build == nil {
		return nil
	}
	if err := s.provideLocal(ctx, config); err != nil {
		return fmt.Errorf("service %s has a build section, but %w", svc.Name, err)
	}
	return nil
}

// isBuilt reports whether any service builds a service's image.
func (s *imageProvider) isBuilt(config types.ServiceConfig) bool {
	return slices.ContainsFunc(s.file.ServicesWithBuild(), func(name string) bool {
		return builder.ImageName(s.file.Project, s.file.Services[name]) == builder.ImageName(s.file.Project, config)
	})
}

func (s *imageProvider) findRegistry(ctx context.Context) (err error) {
	if s.targets == nil && s.Local != nil {
		s.targets, err = image.UserTargets(ctx, clusterv1.NewClusterServiceClient(s.API.Conn()), s.Access)
	}
	return err
}

// pull pins the digest that the tag of a service has now, so that only a new image restarts its services.
func (s *imageProvider) pull(ctx context.Context, config types.ServiceConfig) error {
	tag := config.Image
	if strings.Contains(tag, "@") {
		return nil
	}
	digest, err := s.currentDigest(ctx, config)
	if err != nil {
		return err
	}
	_, wasPinned := s.remembered.Images[tag]
	if wasPinned || !s.runsOnly(tag, digest) {
		s.remembered.Images[tag] = pinnedImage{Reference: tag + "@" + digest}
	}
	return nil
}

func (s *imageProvider) currentDigest(ctx context.Context, config types.ServiceConfig) (string, error) {
	if s.Local == nil { // Only the nodes have the logins.
		return s.resolveOnNode(ctx, config)
	}
	tag := config.Image
	digest, err := s.resolve(ctx, tag)
	if errors.Is(err, image.ErrDenied) {
		digest, err = s.resolveOnNode(ctx, config)
	} else if err != nil {
		err = fmt.Errorf("this machine cannot check for a new image %s: %w: check the name, and log in with `docker login`", tag, err)
	}
	return digest, err
}

// runsOnly reports whether the project's services run a tag, and all with one digest.
func (s *imageProvider) runsOnly(tag, digest string) (runs bool) {
	for _, u := range s.deployed(s.before) {
		for _, pod := range workload.Pods(s.before, u.workload) {
			for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
				if c.Image == tag && !strings.HasSuffix(workload.Status(pod, c.Name).ImageID, digest) {
					return false
				}
				runs = runs || c.Image == tag
			}
		}
	}
	return runs
}

// resolve looks a tag up as a node does: in the built-in registry, and then in the image's own. Only the built-in
// registry can say that it lacks the tag, because anyone may own the same name in a public registry.
func (s *imageProvider) resolve(ctx context.Context, tag string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	if digest, err := image.Digest(ctx, s.targets, tag); digest != "" || err != nil {
		return digest, err
	}
	return s.Local.RemoteDigest(ctx, tag)
}

func (s *imageProvider) rebuilds(config types.ServiceConfig) bool {
	return !s.NoBuild && (s.Build || config.PullPolicy == types.PullPolicyBuild)
}

// provideLocal uploads a service's local image, and builds it first if Docker Compose would.
func (s *imageProvider) provideLocal(ctx context.Context, config types.ServiceConfig) error {
	tag := builder.ImageName(s.file.Project, config)
	if s.local[tag] != nil && s.remembered.Images[tag].Created.Equal(s.local[tag].Created) {
		return nil // Another service has the same image.
	}
	deployed, isDeployed := s.remembered.Images[tag]
	if isDeployed && deployed.Created.IsZero() && !s.rebuilds(config) {
		return nil // The image was pulled.
	}
	var local *builder.Image
	tool, err := s.Local.Builder(s.Builder)
	if err == nil {
		local, err = s.build(ctx, tool, config)
	}
	_, buildFailed := errors.AsType[buildError](err)
	switch {
	case local == nil && s.NoBuild && (isDeployed || config.Image != ""):
		return nil
	case local == nil && isDeployed && !s.rebuilds(config) && !buildFailed:
		s.Report.Warnf("service %s keeps its deployed image: %v", config.Name, err)
		return nil
	case local == nil:
		return cmp.Or(err, fmt.Errorf("its image %s does not exist: omit --no-build", tag))
	case !s.rebuilds(config) && deployed.Created.After(local.Created):
		s.Report.Warnf("service %s keeps its deployed image, which is newer than the local image %s: add --build to replace it", config.Name, tag)
		return nil
	}
	reference, err := s.upload(ctx, tool, config, local)
	if err == nil {
		s.remembered.Images[tag] = pinnedImage{Reference: reference, Created: local.Created}
	}
	return err
}

type buildError struct{ error }

// build returns a service's local image, or nil if it is missing and may not be built.
func (s *imageProvider) build(ctx context.Context, tool builder.Tool, config types.ServiceConfig) (*builder.Image, error) {
	tag := builder.ImageName(s.file.Project, config)
	if s.local[tag] != nil {
		return s.local[tag], nil
	}
	platform := cmp.Or(config.Platform, s.platform(ctx))
	local, err := tool.Inspect(ctx, tag)
	if local != nil && platform != "" && !slices.Contains(strings.Split(platform, "/"), local.Architecture) {
		local = nil
	}
	isUsable := local != nil && !s.rebuilds(config)
	if err != nil || s.NoBuild || isUsable {
		s.local[tag] = local
		return local, err
	}
	for _, base := range builder.Bases(config.Build) { // The loader has rejected cycles.
		if _, err := s.build(ctx, tool, s.file.AllServices()[base]); err != nil {
			return nil, err
		}
	}
	s.Report.Progress(config.Name, "building with "+string(tool))
	if tool != builder.Docker && len(config.Build.CacheFrom)+len(config.Build.CacheTo) > 0 {
		s.Report.Warnf("service %s: cache_from and cache_to have no effect with %s", config.Name, tool)
	}
	var captured strings.Builder
	log := s.Report.Log()
	if s.QuietBuild {
		log = &captured
	}
	if err := tool.Build(ctx, s.file.Project, config, platform, log); err != nil {
		message := fmt.Sprintf("the build failed: %v\n%s", err, &captured)
		return nil, buildError{errors.New(strings.TrimSpace(message))}
	}
	s.local[tag], err = tool.Inspect(ctx, tag)
	if err == nil && s.local[tag] == nil {
		err = buildError{fmt.Errorf("%s has not stored the image %s: select a builder that loads its results", tool, tag)}
	}
	return s.local[tag], err
}

// upload returns the image's name with its digest. The tag is the local ID, so a known image is not even saved.
func (s *imageProvider) upload(ctx context.Context, tool builder.Tool, config types.ServiceConfig, local *builder.Image) (string, error) {
	repository := buildRegistry + "/" + s.Namespace + "/" + translate.Name(config.Name)
	tag := repository + ":" + local.ID
	digest, err := image.Digest(ctx, s.targets, tag)
	if err == nil && digest == "" {
		s.Report.Progress(config.Name, "uploading the image")
		save := func(to io.Writer) error { return tool.Save(ctx, builder.ImageName(s.file.Project, config), to) }
		err = image.LoadAs(ctx, tag, save, s.targets, &image.Progress{Out: s.Report.Log()})
		if err == nil {
			digest, err = image.Digest(ctx, s.targets, tag)
		}
	}
	switch {
	case errors.Is(err, image.ErrDenied):
		return "", fmt.Errorf("%w: an administrator must bind you to a ClusterRole with nonResourceURLs [/v2/%s/%s/*] and "+
			"verbs [get, head, post, put]", err, buildRegistry, s.Namespace)
	case err != nil || digest == "":
		return "", fmt.Errorf("the upload failed: %w", cmp.Or(err, errors.New("the registry does not have the image")))
	}
	return repository + "@" + digest, nil
}

// adviseLocalImage says how to load an image that the nodes cannot pull, if it exists on this machine.
func (d *deployment) adviseLocalImage(ctx context.Context, service string) error {
	tag := d.file.Services[service].Image
	tool, err := d.Local.Builder(d.Builder)
	if err != nil || tag == "" {
		return nil
	}
	local, _ := tool.Inspect(ctx, tag)
	if local == nil {
		return nil
	}
	return fmt.Errorf("the image exists on this machine: run `%s %s | muster image load -`, and repeat the command",
		tool, strings.Join(tool.SaveCommand(tag), " "))
}
