package images

import (
	"context"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
)

// Preview is Provide for a dry run: it builds nothing, and creates no pod. It reports whether it has pinned a digest.
func (p *Provider) Preview(ctx context.Context) (pinned bool) {
	for _, u := range p.Units {
		for _, svc := range u.Services {
			config := p.File.Services[svc.Name]
			if !p.pulls(config) || strings.Contains(config.Image, "@") {
				continue
			}
			if digest := p.lookUp(ctx, config.Image); digest != "" {
				p.pin(config.Image, digest)
				pinned = true
			} else {
				p.unresolved = append(p.unresolved, config)
			}
		}
	}
	return pinned
}

// lookUp returns "" if only a node can resolve a tag, or if the registry does not respond.
func (p *Provider) lookUp(ctx context.Context, tag string) string {
	if p.Local == nil || p.FindRegistry(ctx) != nil {
		return ""
	}
	digest, _ := p.resolve(ctx, tag) // The deployment reports the error.
	return digest
}

// DescribePulls adds the tags that Preview could not resolve to the output of a dry run.
func (p *Provider) DescribePulls(out *report.Changes) {
	for _, config := range p.unresolved {
		out.Add("update", "service %s if the tag %s has a new image", config.Name, config.Image)
	}
}

// pulls reports whether `up` checks a service's tag for a new image.
func (p *Provider) pulls(config types.ServiceConfig) bool {
	wantsPull := (p.Pull || config.PullPolicy == types.PullPolicyAlways) && p.Pins[config.Image] == ""
	mustBuild := p.Build && p.Local != nil && p.IsBuilt(config)
	return wantsPull && config.Image != "" && !mustBuild
}
