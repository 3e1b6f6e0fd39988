package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/floor"
	"github.com/musterhq/muster/sdk"
)

func newGit() *cobra.Command {
	c := &cobra.Command{
		Use:        "git",
		SuggestFor: []string{"gitops", "flux"},
		Short:      "Deploy each commit of a Git repository",
		Long: `Deploy each commit of a Git repository.

A source is a repository that the cluster follows. Its runner, an unprivileged pod, polls
the repository and deploys its targets: directories with a Compose project, a kustomization
or plain manifests. Objects with data are deleted only after you confirm that with prune.`,
		Example: `  muster git add shop git@example.com:team/shop.git --path deploy
  muster git status shop`,
	}
	c.AddCommand(newGitAdd(), newGitList(), newGitStatus(), newGitSync(), newGitSuspend(), newGitResume(),
		newGitPrune(), newGitRemove(), newGitServe())
	cmdline.Advise(c, map[string]string{
		"set edit update":       "repeat `muster git add NAME` with the flags that you want to change",
		"pull deploy reconcile": "use `muster git sync NAME`",
		"log logs":              "use `muster history`, or `kubectl logs -n NAMESPACE deployment/muster-git-NAME`",
	})
	return c
}

// gitFlags are the flags that the `muster git` commands share.
type gitFlags struct {
	access    cmdline.AccessFlags
	confirm   cmdline.ConfirmFlags
	namespace string
	timeout   time.Duration
}

func (f *gitFlags) add(c *cobra.Command) {
	f.access.Add(c)
	c.Flags().StringVarP(&f.namespace, "namespace", "n", "", "`NAMESPACE` in which to look for sources (default: all that you can search)")
	if strings.Contains(c.Use, "NAME") {
		c.ValidArgsFunction = once(gitSourceNames)
	}
}

func (f *gitFlags) addTimeout(c *cobra.Command) {
	c.Flags().DurationVar(&f.timeout, "timeout", 15*time.Minute, "time limit for waiting, after which the runner continues; 0 disables the limit")
}

func (f *gitFlags) client(c *cobra.Command) *gitsource.Client {
	return &gitsource.Client{
		Namespace: f.namespace,
		Out:       c.OutOrStdout(),
		Err:       c.ErrOrStderr(),
		Confirm:   func(plan string) error { return f.confirm.AskAbout(c, plan) },
	}
}

// connect calls do within --timeout.
func (f *gitFlags) connect(c *cobra.Command, do func(context.Context, *gitsource.Client) error) error {
	if err := checkTimeout(f.timeout); err != nil {
		return err
	}
	access, api, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer api.Close()
	client := f.client(c)
	client.API = api
	client.ContextNamespace = access.Namespace
	unfinished := "nothing was changed"
	if c.Flags().NArg() > 0 {
		unfinished = fmt.Sprintf("the runner continues any work that was requested: see `muster git status %s`", c.Flags().Arg(0))
	}
	return within(c.Context(), f.timeout, unfinished, func(ctx context.Context) error {
		if err := floor.Check(ctx, api); err != nil {
			return err
		}
		return do(ctx, client)
	})
}

// gitArguments accepts a source's name and up to more other arguments. Its errors quote no argument, because a URL can
// contain a token.
func gitArguments(more int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		_, wanted, _ := strings.Cut(c.Use, " ")
		switch {
		case len(args) == 0:
			return cmdline.UsageError(fmt.Errorf("%s needs %s", c.CommandPath(), wanted))
		case len(args)-1 > more && c.Flags().Changed("path"):
			return cmdline.UsageError(fmt.Errorf("%s takes only %s: quote a pattern, as in --path 'stacks/*'", c.CommandPath(), wanted))
		case len(args)-1 > more:
			return cmdline.UsageError(fmt.Errorf("%s takes only %s, got %d arguments", c.CommandPath(), wanted, len(args)))
		}
		if err := gitsource.ValidateName(args[0]); err != nil {
			return cmdline.UsageError(err)
		}
		return nil
	}
}

func gitSourceNames(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	complete := fromCluster(func(ctx context.Context, api *sdk.Client, access kubeconfig.Access) (names []string) {
		client := gitsource.Client{API: api, Namespace: valueOf(c, "namespace"), ContextNamespace: access.Namespace}
		found, _ := client.Search(ctx, "")
		for _, id := range found {
			names = append(names, id.Name)
		}
		return names
	})
	return complete(c, args, prefix)
}
