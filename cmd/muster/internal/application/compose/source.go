package compose

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/scope"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// Source marks a deployment by a Git source, whose files come from a commit.
type Source struct {
	// Unset has the variables that the project uses without a value.
	Unset []string
	// Request identifies the source and its commit.
	Request revision.Request
	// Projects, if set, has the projects of this namespace that the sources of the source's namespace deploy.
	Projects []string
}

// recordSource adapts the record to the client that deploys.
func (d *deployment) recordSource(ctx context.Context) error {
	if d.Source == nil {
		d.remembered.FromGit = d.staysWithSource(ctx)
		return nil
	}
	d.remembered.FromGit = true
	if d.remembered.InPlace != "" {
		return fmt.Errorf("the services' files are in %s on node %s, and a Git source cannot mount them in place: in that directory, "+
			"run `%s` and `muster compose up --directories copy`", d.remembered.InPlace, d.remembered.Node, d.DownCommand())
	}
	if err := d.checkUnset(); err != nil {
		return err
	}
	d.remembered.Domains = slices.DeleteFunc(d.remembered.Domains, func(domain string) bool {
		return slices.Contains(d.remembered.SourceDomains, domain)
	})
	d.remembered.SourceDomains = d.Domains
	return nil
}

// checkUnset rejects the loss of a variable, which would restart an existing project with an empty password.
func (d *deployment) checkUnset() error {
	lost := slices.DeleteFunc(slices.Clone(d.Source.Unset), func(name string) bool { return slices.Contains(d.remembered.Unset, name) })
	d.remembered.Unset = d.Source.Unset
	if len(lost) == 0 || !d.exists() {
		return nil
	}
	return fmt.Errorf("the existing project would get empty values for %s: supply all variables with `muster git add --env-file`, "+
		"or write ${%s:-} if the value may be empty", strings.Join(lost, ", "), lost[0])
}

// checkRenamedTarget rejects a second, empty copy of a project that has lost its target, as after a rename of its directory
// or its source.
func (d *deployment) checkRenamedTarget() error {
	if d.Source == nil || d.Source.Projects == nil {
		return nil
	}
	isNew := func(claim string) bool { return d.Before[watched.Key{Kind: translate.ClaimKind, Name: claim}] == nil }
	empty := map[string]bool{}
	for _, u := range d.Units {
		isFirst := d.Before[watched.KeyOf(u.Workload)] == nil
		empty[workload.ServiceLabel(u.Workload)] = isFirst && slices.ContainsFunc(claimsOf(u.Workload), isNew)
	}
	for _, key := range slices.SortedFunc(maps.Keys(d.Before), compareKeys) {
		live := d.Before[key]
		other := d.OtherOwner(live)
		if other == "" || !empty[workload.ServiceLabel(live)] || len(claimsOf(live)) == 0 {
			continue
		}
		if name := d.formerTarget(other); name != "" {
			return fmt.Errorf("project %s has the data of a service %s, and is no longer a target: to take that project over with its data, "+
				"commit `name: %[1]s`; to start with empty volumes, run `muster compose down -p %[1]s --namespace %[3]s`",
				name, workload.ServiceLabel(live), d.Namespace)
		}
	}
	return nil
}

func claimsOf(o sdk.Object) []string {
	template := workload.Template(o)
	if template == nil {
		return nil
	}
	return volumebinding.ClaimNames(&corev1.Pod{Spec: template.Spec})
}

// formerTarget returns the name of the project with a label if a source has deployed it, and no longer does. Otherwise it returns "".
func (d *deployment) formerTarget(label string) string {
	other := &Client{Scope: scope.Scope{Project: label, Namespace: d.Namespace}}
	remembered, _ := other.record(d.Before) // Only that project's deployment needs a readable record.
	owner := other.recordIn(d.Before).Owner
	isElsewhere := owner.Namespace != "" && owner.Namespace != d.Source.Request.Client.Namespace
	if !remembered.FromGit || isElsewhere || slices.Contains(d.Source.Projects, remembered.Project) {
		return ""
	}
	return remembered.Project
}

// warnOfSource precedes a command that a Git source would reverse.
func (c *Client) warnOfSource(ctx context.Context) {
	if c.ForSource {
		return
	}
	stored, err := sdk.Get[*corev1.ConfigMap](ctx, c.API, c.Namespace, c.RecordKey().Name)
	if err != nil {
		return
	}
	if r, _ := c.record(watched.Snapshot{c.RecordKey(): stored}); r.FromGit {
		c.Report.Warnf("a Git source has deployed this project, and a commit can start its services again: " +
			"if `muster git list` still has the source, run `muster git suspend` or `muster git remove`")
	}
}
