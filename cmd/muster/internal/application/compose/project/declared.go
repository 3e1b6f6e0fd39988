package project

import (
	"cmp"
	"context"
	"maps"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// Model returns the merged files as compose-go's loader does with the adjusted options.
func Model(ctx context.Context, options Options, adjust func(*loader.Options)) (model map[string]any, err error) {
	p := newProject()
	release := p.captureLibrary()
	defer release()
	defer recoverAsError(&err)
	l, err := p.newLoader(options)
	if err != nil {
		return nil, err
	}
	return loader.LoadModelWithContext(ctx, l.details, l.configure, adjust)
}

// LoadDeclared returns the project as Docker Compose prints it, without what Load adds for a translation. It has only
// the named services and their dependencies.
func LoadDeclared(ctx context.Context, options Options, adjust func(*loader.Options)) (*Project, error) {
	p := newProject()
	release := p.captureLibrary()
	defer release()
	l, err := p.newLoader(options)
	if err != nil {
		return nil, err
	}
	p.Project, err = l.loadDeclared(ctx, adjust)
	if err != nil {
		return nil, l.explain(ctx, err)
	}
	return p, nil
}

func (l *projectLoader) loadDeclared(ctx context.Context, adjust func(*loader.Options)) (loaded *types.Project, err error) {
	defer recoverAsError(&err)
	details := l.details
	details.Environment = maps.Clone(details.Environment)
	var keepsEnvFiles bool
	loaded, err = loader.LoadWithContext(ctx, details, l.configure, adjust, func(o *loader.Options) {
		keepsEnvFiles = o.SkipResolveEnvironment
		o.SkipResolveEnvironment = true
		o.SelectedServices = l.services
	})
	if err != nil || keepsEnvFiles {
		return loaded, err
	}
	for _, s := range loaded.Services {
		for i, file := range s.EnvFiles {
			s.EnvFiles[i].Format = cmp.Or(file.Format, checkedFormat)
		}
	}
	return loaded.WithServicesEnvironmentResolved(true)
}
