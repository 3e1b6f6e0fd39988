package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/follow"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func newTokenUser() *cobra.Command {
	var flags accessFlags
	var ttl time.Duration
	var groups []string
	var output string
	c := &cobra.Command{
		Use:   "user NAME",
		Short: "Create a bearer token for a user or a program",
		Long: `Create a bearer token for a user or a program. Anyone who has the token can act as
that user. It is shown only once, because the cluster stores only its hash.

With --output, the command writes a ready-to-use kubeconfig with the token instead.`,
		Example: `  # Create a kubeconfig for a user, and grant permissions
  muster token user alice --ttl 720h --output alice.kubeconfig
  kubectl create rolebinding alice-edits --clusterrole edit --user alice

  # Print a short-lived administrator token, and use it
  muster token user alice --group system:masters --ttl 8h
  kubectl --server https://ADDRESS:6443 --certificate-authority ca.crt --token TOKEN get pods`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkTTL(ttl); err != nil {
				return err
			}
			if err := checkNotExists(output); err != nil {
				return err
			}
			request := &clusterv1.CreateUserTokenRequest{User: args[0], Groups: groups, TtlSeconds: int64(ttl / time.Second)}
			return flags.call(c.Context(), func(ctx context.Context, cluster clusterv1.ClusterServiceClient, access kubeconfig.Access) error {
				ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
				defer cancel()
				made, err := cluster.CreateUserToken(ctx, request)
				if err != nil {
					return grpccall.Wrap("create token", err)
				}
				_, _ = fmt.Fprintf(c.ErrOrStderr(), "# expires %s\n", made.GetExpires().AsTime().Local().Format(time.RFC1123))
				if len(groups) == 0 {
					_, _ = fmt.Fprintf(c.ErrOrStderr(), "# %s is in no group and has no permissions until you bind a role; --group system:masters creates an administrator\n", args[0])
				}
				if output != "" {
					members, _, err := endpoints.Discover(ctx, cluster)
					if err != nil {
						return err
					}
					return kubeconfig.WriteToken(output, follow.Export(ctx, access, members), args[0], made.GetToken())
				}
				_, err = fmt.Fprintln(c.OutOrStdout(), made.GetToken())
				return err
			})
		},
	}
	flags.Add(c)
	c.Flags().DurationVar(&ttl, "ttl", 24*time.Hour, "how long the token is valid")
	c.Flags().StringSliceVar(&groups, "group", nil, "`GROUPS` that the user belongs to; system:masters grants administrator access")
	c.Flags().StringVarP(&output, "output", "o", "", "write a kubeconfig with the token to `FILE`, which must not exist, instead of printing the token")
	return c
}

// checkNotExists rejects an existing file, which may hold the only copy of other tokens.
func checkNotExists(file string) error {
	if file == "" {
		return nil
	}
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("--output: %s already exists: remove it, or choose another file", file)
	}
	return nil
}
