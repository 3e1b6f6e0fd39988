package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/catalog"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/revert"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/history"
	"github.com/musterhq/muster/internal/model/application"
)

// applicationGroup qualifies the kind application, which a CRD such as Argo CD's otherwise shadows.
const applicationGroup = ".muster.io"

// parseApplication reports whether an argument is the kind application, with or without a name.
func parseApplication(argument string) (name string, isQualified, ok bool) {
	kind, name, _ := strings.Cut(argument, "/")
	kind, isQualified = strings.CutSuffix(strings.ToLower(kind), applicationGroup)
	return name, isQualified, slices.Contains([]string{"app", "apps", "application", "applications"}, kind)
}

// findApplication looks beyond the context's namespace, because a Compose project usually has a dedicated namespace.
func (f *historyScope) findApplication(c *cobra.Command, client history.Client, t historyTarget) (catalog.Application, error) {
	namespaces := []string{t.namespace}
	if f.namespace == "" && !f.all {
		namespaces = append(namespaces, "", t.object.Name)
	}
	return catalog.Find(c.Context(), client.SDK, t.object.Name, namespaces...)
}

func (f *historyFlags) showApplications(c *cobra.Command, client history.Client, t historyTarget) error {
	if err := rejectFlags(c, "since", "until", "limit", "user", "controllers", "exits"); err != nil {
		return err
	}
	if t.object.Name != "" {
		return f.showRevisions(c, client, t)
	}
	all, err := catalog.List(c.Context(), client.SDK, t.namespace)
	if err != nil {
		return err
	}
	return f.output.Print(c.OutOrStdout(), all, func(out io.Writer) error {
		if len(all) > 0 {
			return catalog.PrintList(out, all)
		}
		_, err := fmt.Fprintf(c.ErrOrStderr(), "No applications with revisions found%s. See --all-namespaces.\n", inNamespace(t.namespace))
		return err
	})
}

func (f *historyFlags) showRevisions(c *cobra.Command, client history.Client, t historyTarget) error {
	found, err := f.findApplication(c, client, t)
	if err != nil {
		return err
	}
	if err := found.Observe(c.Context(), client.SDK); err != nil {
		return err
	}
	return f.output.Print(c.OutOrStdout(), found, found.Print)
}

// mentionApplications points from the changes of a namespace to the revisions of its applications.
func mentionApplications(c *cobra.Command, client history.Client, namespace string) {
	all, _ := catalog.List(c.Context(), client.SDK, namespace) // The changes are complete without the hint.
	switch {
	case len(all) == 1:
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "\nFor the revisions of the application, run `muster history application/%s -n %s`.\n", all[0].Name, all[0].Namespace)
	case len(all) > 1:
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "\nFor the revisions of %d applications, add the argument `applications`.\n", len(all))
	}
}

func (f *undoFlags) rollBack(c *cobra.Command, client history.Client, t historyTarget) error {
	if err := rejectFlags(c, "only", "exclude", "partial", "skipped"); err != nil {
		return err
	}
	if t.object.Name == "" {
		return cmdline.UsageError(errors.New("muster undo needs the application's name, as in application/shop"))
	}
	found, err := f.findApplication(c, client, t)
	if err != nil {
		return err
	}
	plan, err := revert.Prepare(c.Context(), client.SDK, found.ID(), f.toRevision)
	if err != nil {
		return err
	}
	err = f.output.Print(c.OutOrStdout(), plan, func(out io.Writer) error {
		_, err := io.WriteString(out, plan.String())
		return err
	})
	if err != nil {
		return err
	}
	executors := rollbackExecutors(c, client)
	executors.DryRun = true
	if err := plan.Run(c.Context(), executors); err != nil || f.confirm.DryRun {
		return err
	}
	if err := f.confirm.Ask(c); err != nil {
		return err
	}
	executors.DryRun = false
	if err := plan.Run(c.Context(), executors); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.ErrOrStderr(), "\nApplication %s is rolled back to revision %d, as revision %d.\n", found.Name, plan.To, plan.From+1)
	return err
}

// rollbackExecutors report their progress on standard error, because standard output has the plan.
func rollbackExecutors(c *cobra.Command, client history.Client) revert.Executors {
	project := func(id application.ID) *compose.Client {
		return &compose.Client{
			API: client.SDK, Project: id.Name, Namespace: id.Namespace,
			Access:    client.Access,
			LastLines: apply.TailLogs(client.Access),
			Report:    report.To(report.Terminal{Out: c.ErrOrStderr(), Err: c.ErrOrStderr()}),
		}
	}
	return revert.Executors{Compose: project, Client: application.CLI, Out: c.ErrOrStderr()}
}

// rejectFlags returns an error if the user has set a flag that applies only to changes of objects.
func rejectFlags(c *cobra.Command, names ...string) error {
	for _, name := range names {
		if c.Flags().Changed(name) {
			return cmdline.UsageError(fmt.Errorf("--%s does not apply to applications", name))
		}
	}
	return nil
}
