// Package config prints a Compose project in the forms of `docker compose config`.
package config

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	"go.yaml.in/yaml/v3"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// Options are the flags of `muster compose config`.
type Options struct {
	Project project.Options
	// Format is "yaml", "json", or "" for the default.
	Format string
	// List is one of Lists, or "" for the whole project.
	List string

	NoInterpolate, NoNormalize, NoConsistency, NoPathResolution, NoEnvResolution bool
	AllResources                                                                 bool
	// ResolveDigests pins the images. LockDigests also omits all other settings.
	ResolveDigests, LockDigests bool
}

// Render returns the output, and the loader's warnings.
func Render(ctx context.Context, o Options) (text []byte, warnings []string, err error) {
	if o.List == "variables" || (o.NoInterpolate && (o.List == "" || o.List == "services")) {
		text, err = o.renderModel(ctx)
		return text, nil, err
	}
	p, err := project.LoadDeclared(ctx, o.Project, o.adjust)
	if err != nil {
		return nil, nil, err
	}
	slices.Sort(p.Warnings)
	warnings = slices.Compact(p.Warnings)
	if o.List != "" {
		return lines(list(p.Project, o.List)), warnings, nil
	}
	text, err = o.renderProject(ctx, p.Project)
	return bytes.ReplaceAll(text, []byte("$"), []byte("$$")), warnings, err // The output is a Compose file.
}

func (o Options) adjust(l *loader.Options) {
	l.SkipInterpolation = o.NoInterpolate || o.List == "variables"
	l.SkipValidation = o.List == "variables"
	l.SkipNormalization = o.NoNormalize
	l.SkipConsistencyCheck = o.NoConsistency
	l.SkipResolveEnvironment = o.NoEnvResolution || o.List != ""
	l.ResolvePaths = !o.NoPathResolution
	l.PruneUnnecessaryResources = !o.AllResources
}

// renderModel prints files that need not have valid types, because they are not interpolated.
func (o Options) renderModel(ctx context.Context) ([]byte, error) {
	model, err := project.Model(ctx, o.Project, o.adjust)
	switch {
	case err != nil:
		return nil, err
	case o.List == "variables":
		return o.renderVariables(model)
	case o.List == "services":
		services, _ := model["services"].(map[string]any)
		return lines(slices.Sorted(maps.Keys(services))), nil
	}
	return o.encode(model)
}

func (o Options) encode(value any) ([]byte, error) {
	if o.Format == "json" {
		return json.MarshalIndent(value, "", "  ")
	}
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := encoder.Encode(value)
	return text.Bytes(), err
}

func (o Options) renderProject(ctx context.Context, p *types.Project) (_ []byte, err error) {
	if err := p.CheckContainerNameUnicity(); err != nil && !o.NoConsistency {
		return nil, err
	}
	if o.ResolveDigests || o.LockDigests {
		p, err = p.WithImagesResolved(func(named reference.Named) (digest.Digest, error) {
			found, err := builder.RemoteDigest(ctx, named.String())
			return digest.Digest(found), err
		})
	}
	if err != nil {
		return nil, err
	}
	if o.LockDigests {
		p = lockFile(p)
	}
	if o.Format == "json" {
		return p.MarshalJSON()
	}
	return p.MarshalYAML()
}

// lockFile returns an override file with the project's images.
func lockFile(p *types.Project) *types.Project {
	lock := &types.Project{Services: types.Services{}}
	for name, s := range p.Services {
		lock.Services[name] = types.ServiceConfig{Image: s.Image, Volumes: imageMounts(s)}
	}
	return lock
}

func imageMounts(s types.ServiceConfig) []types.ServiceVolumeConfig {
	return slices.DeleteFunc(slices.Clone(s.Volumes), func(v types.ServiceVolumeConfig) bool { return v.Type != types.VolumeTypeImage })
}
