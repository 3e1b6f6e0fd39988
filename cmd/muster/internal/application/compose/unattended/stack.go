package unattended

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/traefik"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/internal/model/confidential"
)

// Sharing is what a project gives to the other targets of its commit, and takes from them. It is plain data.
type Sharing struct {
	// Stack is nil if the project's files cannot be loaded.
	Stack *traefik.Stack
	// Secrets are those in the settings that the project takes from other targets.
	Secrets []string
}

// skipTraefik omits the services that the ingress replaces, so that the source needs no --skip for them.
func (p *Project) skipTraefik(loaded *project.Project) {
	s := &p.source
	replaced := translate.ReplacedByIngress(loaded, translate.Options{Skip: s.Skip, Stack: translate.Stack{Root: s.Root}})
	if len(replaced) == 0 {
		return
	}
	s.Skip = slices.Concat(s.Skip, replaced)
	message := "skipped " + strings.Join(replaced, " and ") + ", because the built-in ingress serves Traefik's routers without Docker's API"
	p.warnings = append(p.warnings, report.Warning{Message: message})
}

// joinCommit exchanges Traefik's settings with the other targets. A project that they do not concern is translated without
// them, so its first render stays valid.
func (p *Project) joinCommit(loaded *project.Project, decrypted []string) {
	s := &p.source
	p.stack = translate.Stack{Root: s.Root, Target: s.Target}
	own := translate.Contribution(loaded, translate.Options{Skip: s.Skip, Stack: p.stack})
	variables := maps.Clone(s.Variables)
	for name := range s.Shared {
		delete(variables, name)
	}
	own.MarkSecrets(slices.AppendSeq(slices.Clone(decrypted), maps.Values(variables)))
	s.Sharing.Stack = &own
	if s.Traefik.Concerns(own) {
		p.stack.Commit = s.Traefik
	}
}

// translate keeps the decrypted values, and the secrets of other targets, out of the change history.
func (p *Project) translate(loaded *project.Project, options translate.Options, decrypted []string) (*translate.Plan, error) {
	taken := map[string]bool{}
	options.Stack = p.stack
	options.Stack.OnSecrets = func(values []string) {
		for _, value := range values {
			taken[value] = true
		}
	}
	plan, err := translate.Translate(loaded, options)
	secrets := slices.Sorted(maps.Keys(taken))
	p.source.Sharing.Secrets = secrets
	if err != nil {
		return nil, adviseOnEntryPoints(loaded, options, err)
	}
	markConfidential(plan, decrypted)
	for _, object := range plan.Objects {
		if object.GetKind() == "Ingress" {
			confidential.Mark(object, secrets)
		}
	}
	return plan, nil
}

// maxEntryPointErrors leaves space for the advice in a status. Each router repeats the errors of its entry points.
const maxEntryPointErrors = 4

// adviseOnEntryPoints extends the error of a translation, if the entry points of another target are its only cause.
func adviseOnEntryPoints(loaded *project.Project, options translate.Options, cause error) error {
	commit := options.Stack.Commit
	if len(commit.EntryPoints) == 0 && commit.Unknown == "" {
		return cause
	}
	options.Skip = append(slices.Clone(options.Skip), traefik.SkipEntryPoints)
	if _, err := translate.Translate(loaded, options); err != nil {
		return cause
	}
	lines := strings.Split(cause.Error(), "\n")
	first := strings.Join(lines[:min(len(lines), maxEntryPointErrors)], "\n")
	return fmt.Errorf("%s\nto serve the routers of all targets without any login, allow list, HTTPS or exposedByDefault=false "+
		"from Traefik's target, add %s to the source's --skip", first, traefik.SkipEntryPoints)
}
