package compose

import (
	"context"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
)

// BuildOptions are the flags of `muster compose build` that are not settings of a service.
type BuildOptions struct {
	Builder     builder.Tool
	Quiet, Push bool
}

// BuildImages builds the services' images for the nodes, uploads them, and records their digests for the next `up`.
func (c *Client) BuildImages(ctx context.Context, sel Selection, o BuildOptions) error {
	hasBuild := false
	options := UpOptions{Build: true, Builder: o.Builder, QuietBuild: o.Quiet}
	err := c.pinImages(ctx, sel, options, func(ctx context.Context, s *imageProvider, config types.ServiceConfig) error {
		if config.Build == nil {
			return nil
		}
		hasBuild = true
		err := s.provideLocal(ctx, config)
		if err == nil && o.Push && config.Image != "" {
			err = s.push(ctx, config)
		}
		if err != nil {
			return fmt.Errorf("service %s: %w", config.Name, err)
		}
		c.Report.Progress(config.Name, "built")
		return nil
	})
	if err == nil && !hasBuild {
		c.Report.Warnf("no selected service has a build section")
	}
	return err
}

func (s *imageProvider) push(ctx context.Context, config types.ServiceConfig) error {
	tool, err := s.Local.Builder(s.Builder)
	if err != nil {
		return err
	}
	for _, name := range slices.Concat([]string{config.Image}, config.Build.Tags) {
		if err := tool.Push(ctx, name, s.Report.Log()); err != nil {
			return err
		}
	}
	return nil
}
