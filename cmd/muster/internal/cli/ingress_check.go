package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/explain/ingresscheck"
)

func newIngressCheck() *cobra.Command {
	var cfg ingresscheck.Config
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "check FILE|DIRECTORY...",
		Short: "Check Ingress manifests for unsupported annotations, without a cluster",
		Long: `Check how Muster would serve the Ingresses in files, in directories (recursively), or
on standard input (-). The command does not contact a cluster.

A warning marks something that will not work as it does with ingress-nginx, and names
an alternative. A note marks something that works differently. Services and Secrets
that are not in the files are assumed to exist. To check that the API accepts an
Ingress, for example that it has a pathType, use kubectl apply --dry-run=server.

The command exits with status 1 if there are warnings, or if it finds no Ingress.`,
		Example: `  muster ingress check deploy/
  kubectl get ingresses --all-namespaces -o yaml | muster ingress check -
  helm template shop ./chart | muster ingress check -`,
		Args: cmdline.MinArgs(1),
		RunE: func(c *cobra.Command, paths []string) error {
			cfg.Paths, cfg.Stdin = paths, c.InOrStdin()
			report, err := ingresscheck.Check(c.Context(), cfg)
			if err != nil {
				return err
			}
			err = output.Print(c.OutOrStdout(), report, func(out io.Writer) error {
				_, err := fmt.Fprint(out, report)
				return err
			})
			if err != nil {
				return err
			}
			switch {
			case report.Warnings() > 0:
				return errors.New("some Ingresses would not be served as written")
			case report.Ingresses == 0:
				return errors.New("no Ingress found in these files")
			}
			return nil
		},
	}
	c.Flags().StringVarP(&cfg.Namespace, "namespace", "n", "default", "namespace for objects that do not specify one")
	output.Add(c)
	return c
}
