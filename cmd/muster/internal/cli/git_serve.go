package cli

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/deploy"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/process/logging"
)

func newGitServe() *cobra.Command {
	var flags cmdline.AccessFlags
	var namespace string
	var isWorker bool
	c := &cobra.Command{
		Use:   "serve NAME",
		Short: "Poll and deploy a source, in the pod that `muster git add` creates",
		Long: `Poll a source's repository, and deploy each new commit. The pod that muster git add
creates runs this command with the source's ServiceAccount.`,
		Example: "  muster git serve shop",
		Hidden:  true,
		Args:    cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if isWorker {
				return deploy.ServeWorker(c.Context())
			}
			access, err := flags.Load()
			if err != nil {
				return err
			}
			logger, err := logging.New(c.ErrOrStderr(), "text", "info")
			if err != nil {
				return err
			}
			return deploy.Serve(c.Context(), deploy.Config{
				Access:     access,
				Namespace:  cmp.Or(namespace, access.Namespace),
				Name:       args[0],
				WorkerArgs: []string{"git", "serve", args[0], "--worker"},
				Logger:     logger,
			})
		},
	}
	flags.Add(c)
	cmdline.AddNamespaceFlag(c, &namespace)
	c.Flags().BoolVar(&isWorker, "worker", false, "clone and render for a parent process, which sends requests on standard input")
	return c
}
