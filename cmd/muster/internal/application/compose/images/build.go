package images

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
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
)

// Push pushes a service's image and its tags to their own registries.
func (p *Provider) Push(ctx context.Context, config types.ServiceConfig) error {
	tool, err := p.Local.Builder(p.Builder)
	if err != nil {
		return err
	}
	for _, name := range slices.Concat([]string{config.Image}, config.Build.Tags) {
		if err := tool.Push(ctx, name, p.Report.Log()); err != nil {
			return err
		}
	}
	return nil
}

func (p *Provider) rebuilds(config types.ServiceConfig) bool {
	return !p.NoBuild && (p.Build || config.PullPolicy == types.PullPolicyBuild)
}

// ProvideLocal uploads a service's local image, and builds it first if Docker Compose would.
func (p *Provider) ProvideLocal(ctx context.Context, config types.ServiceConfig) error {
	tag := builder.ImageName(p.File, config)
	if p.built[tag] != nil && p.Record.Images[tag].Created.Equal(p.built[tag].Created) {
		return nil // Another service has the same image.
	}
	deployed, isDeployed := p.Record.Images[tag]
	if isDeployed && deployed.Created.IsZero() && !p.rebuilds(config) {
		return nil // The image was pulled.
	}
	var local *builder.Image
	tool, err := p.Local.Builder(p.Builder)
	if err == nil {
		local, err = p.build(ctx, tool, config)
	}
	_, buildFailed := errors.AsType[buildError](err)
	switch {
	case local == nil && p.NoBuild && (isDeployed || config.Image != ""):
		return nil
	case local == nil && isDeployed && !p.rebuilds(config) && !buildFailed:
		p.Report.Warnf("service %s keeps its deployed image: %v", config.Name, err)
		return nil
	case local == nil:
		return cmp.Or(err, fmt.Errorf("its image %s does not exist: omit --no-build", tag))
	case !p.rebuilds(config) && deployed.Created.After(local.Created):
		p.Report.Warnf("service %s keeps its deployed image, which is newer than the local image %s: add --build to replace it", config.Name, tag)
		return nil
	}
	reference, err := p.upload(ctx, tool, config, local)
	if err == nil {
		p.Record.Images[tag] = Pinned{Reference: reference, Created: local.Created}
	}
	return err
}

type buildError struct{ error }

// build returns a service's local image, or nil if it is missing and may not be built.
func (p *Provider) build(ctx context.Context, tool builder.Tool, config types.ServiceConfig) (*builder.Image, error) {
	tag := builder.ImageName(p.File, config)
	if p.built[tag] != nil {
		return p.built[tag], nil
	}
	if p.built == nil {
		p.built = map[string]*builder.Image{}
	}
	platform := cmp.Or(config.Platform, p.platform(ctx))
	local, err := tool.Inspect(ctx, tag)
	if local != nil && platform != "" && !slices.Contains(strings.Split(platform, "/"), local.Architecture) {
		local = nil
	}
	isUsable := local != nil && !p.rebuilds(config)
	if err != nil || p.NoBuild || isUsable {
		p.built[tag] = local
		return local, err
	}
	for _, base := range builder.Bases(config.Build) { // The loader has rejected cycles.
		if _, err := p.build(ctx, tool, p.File.AllServices()[base]); err != nil {
			return nil, err
		}
	}
	p.Report.Progress(config.Name, "building with "+string(tool))
	if tool != builder.Docker && len(config.Build.CacheFrom)+len(config.Build.CacheTo) > 0 {
		p.Report.Warnf("service %s: cache_from and cache_to have no effect with %s", config.Name, tool)
	}
	var captured strings.Builder
	log := p.Report.Log()
	if p.QuietBuild {
		log = &captured
	}
	if err := tool.Build(ctx, p.File, config, platform, log); err != nil {
		message := fmt.Sprintf("the build failed: %v\n%s", err, &captured)
		return nil, buildError{errors.New(strings.TrimSpace(message))}
	}
	p.built[tag], err = tool.Inspect(ctx, tag)
	if err == nil && p.built[tag] == nil {
		err = buildError{fmt.Errorf("%s has not stored the image %s: select a builder that loads its results", tool, tag)}
	}
	return p.built[tag], err
}

// upload returns the image's name with its digest. The tag is the local ID, so a known image is not even saved.
func (p *Provider) upload(ctx context.Context, tool builder.Tool, config types.ServiceConfig, local *builder.Image) (string, error) {
	repository := BuildRegistry + "/" + p.Namespace + "/" + translate.Name(config.Name)
	tag := repository + ":" + local.ID
	digest, err := image.Digest(ctx, p.targets, tag)
	if err == nil && digest == "" {
		p.Report.Progress(config.Name, "uploading the image")
		save := func(to io.Writer) error { return tool.Save(ctx, builder.ImageName(p.File, config), to) }
		err = image.LoadAs(ctx, tag, save, p.targets, &image.Progress{Out: p.Report.Log()})
		if err == nil {
			digest, err = image.Digest(ctx, p.targets, tag)
		}
	}
	switch {
	case errors.Is(err, image.ErrDenied):
		return "", fmt.Errorf("%w: an administrator must allow you to create pods in namespace %s", err, p.Namespace)
	case err != nil || digest == "":
		return "", fmt.Errorf("the upload failed: %w", cmp.Or(err, errors.New("the registry does not have the image")))
	}
	return repository + "@" + digest, nil
}

// AdviseLocalImage says how to load an image that the nodes cannot pull, if it exists on this machine.
func (p *Provider) AdviseLocalImage(ctx context.Context, service string) error {
	tag := p.File.Services[service].Image
	tool, err := p.Local.Builder(p.Builder)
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
