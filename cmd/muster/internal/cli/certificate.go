package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/text/columns"
)

// certificateFlags select certificates: by default those of this machine's components and of the kubeconfig,
// otherwise only those that the flags name.
type certificateFlags struct {
	accessFlags
	dataDir string
}

// certificateSources are the components and the kubeconfig that the flags select.
type certificateSources struct {
	here    []datadir.Member   // all members on this machine
	members []datadir.Member   // the selected members
	access  *kubeconfig.Access // nil if no kubeconfig is selected, or if it belongs to a selected member
}

func (f *certificateFlags) Add(c *cobra.Command) {
	f.accessFlags.Add(c)
	c.Flags().StringVar(&f.dataDir, "data-dir", datadir.Default, "data directory of one component on this machine, or the parent directory of all")
}

func (f *certificateFlags) find(c *cobra.Command) (h certificateSources, err error) {
	dirNamed, fileNamed := c.Flags().Changed("data-dir"), f.Kubeconfig != "" || f.Context != ""
	h.here, err = datadir.Members(f.dataDir)
	switch {
	case errors.Is(err, fs.ErrPermission) && !dirNamed:
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "# skipping %s: reading it requires root\n", f.dataDir)
	case err != nil:
		return h, err
	case dirNamed && len(h.here) == 0:
		return h, fmt.Errorf("%s is not the data directory of a server, node, scheduler or controller manager: check --data-dir", f.dataDir)
	}
	if dirNamed || !fileNamed {
		h.members = h.here
	}
	if dirNamed && !fileNamed {
		return h, nil
	}
	access, err := kubeconfig.LoadUser(f.Kubeconfig, f.Context)
	if err != nil && (fileNamed || len(h.members) == 0) {
		return h, err
	}
	if err != nil && !errors.Is(err, kubeconfig.ErrNoFile) {
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "Warning: %v\n", err)
	}
	// A node need not have a kubeconfig.
	if err == nil && !slices.ContainsFunc(h.members, func(m datadir.Member) bool { return layout.Same(m.Dir+"/kubeconfig", access.File) }) {
		h.access = &access
	}
	return h, nil
}

func (h certificateSources) certificates() ([]certificates.Certificate, error) {
	all, err := certificates.OfMembers(h.members...)
	if h.access == nil {
		return all, err
	}
	own, unread := certificates.OfAccess(*h.access)
	return append(all, own...), errors.Join(err, unread)
}

func newCertificate() *cobra.Command {
	c := withDefault(newCertificateList, &cobra.Command{Use: "certificate", Short: "List and renew certificates"})
	c.AddCommand(newCertificateRenew())
	return c
}

func newCertificateList() *cobra.Command {
	var flags certificateFlags
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "list",
		Short: "List certificates with their expiry dates",
		Long: `Show when the certificates of this machine's server or node, and those in your
kubeconfig, expire. With --data-dir or --kubeconfig, only the certificates there are
shown. The command reads local files and does not need a running cluster.

The status is ok, expiring, expired, not-yet-valid or damaged. The command exits with
status 1 unless all certificates are ok. A certificate is expiring in the last quarter
of its lifetime, and the CA in its last year.

Certificates are valid for one year. Servers and nodes renew theirs automatically when
a third of that time is left. A server also renews the kubeconfig in its data
directory. Commands that use a copy of that file renew the copy after four months.`,
		Example: `  sudo muster certificate list
  muster certificate list --kubeconfig admin.kubeconfig -o json`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			h, err := flags.find(c)
			if err != nil {
				return err
			}
			all, unread := h.certificates()
			if err := output.Print(c.OutOrStdout(), all, func(out io.Writer) error { return printCertificates(out, all) }); err != nil {
				return err
			}
			if worst := certificates.Worst(all); len(all) > 0 && worst.Status != certificates.OK {
				return errors.Join(unread, fmt.Errorf("%s: %s", worst, worst.Remedy()))
			}
			return unread
		},
	}
	flags.Add(c)
	output.Add(c)
	return c
}

func printCertificates(out io.Writer, all []certificates.Certificate) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "SUBJECT\tSTATUS\tEXPIRES\tLEFT\tFILE")
	for _, c := range all {
		expires, left := "-", "-"
		if c.Status != certificates.Damaged {
			expires = c.Expires.Local().Format(time.DateOnly)
		}
		if c.Status.Usable() {
			left = pki.FormatDuration(time.Until(c.Expires))
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", cmp.Or(c.Subject, "-"), c.Status, expires, left, c.File)
	}
	return w.Flush()
}

func newCertificateRenew() *cobra.Command {
	var flags certificateFlags
	c := &cobra.Command{
		Use:   "renew",
		Short: "Renew the certificates of this machine and your kubeconfig",
		Long: `Issue new keys and one-year certificates for this machine's server or node, and for
your kubeconfig. With --data-dir or --kubeconfig, only the certificates there are
renewed. Running components load the new certificates within seconds, without a
restart. The old certificates stay valid until they expire.

As root on a server, the command uses the CA in the data directory. It then needs no
running cluster, and also replaces expired, not yet valid and damaged certificates.
Elsewhere it requests certificates from the cluster, which requires a valid member or
administrator certificate.

To replace the CA itself, use ` + "`muster rotate ca`" + `.`,
		Example: `  sudo muster certificate renew
  muster certificate renew --kubeconfig ~/.kube/config`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			h, err := flags.find(c)
			if err != nil {
				return err
			}
			renewer := certificates.Renewer{Here: h.here, Renewed: func(fresh certificates.Certificate) {
				_, _ = fmt.Fprintf(c.OutOrStdout(), "renewed %s: %s\n", fresh.File, fresh)
			}}
			var failed []error
			for _, m := range h.members {
				failed = append(failed, renewer.Member(c.Context(), m))
			}
			if h.access != nil && (h.access.KeyPair != nil || len(h.members) == 0) {
				failed = append(failed, renewer.Kubeconfig(c.Context(), flags.Kubeconfig, flags.Context))
			}
			return errors.Join(failed...)
		},
	}
	flags.Add(c)
	return c
}
