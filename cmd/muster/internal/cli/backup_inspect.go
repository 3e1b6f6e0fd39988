package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/services/apiserver/backup"
)

func newBackupInspect() *cobra.Command {
	var output cmdline.OutputFlag
	var from cmdline.BackupSourceFlags
	c := &cobra.Command{
		Use:   "inspect FILE",
		Short: "Verify a backup and summarize its contents",
		Long:  "Verify the checksums of a backup and summarize its contents.\n\n" + cmdline.AboutBackupSource,
		Args:  cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return from.Read(c, args[0], "", backup.KeyFiles{}, func(source backup.Source) error {
				summary, err := backup.Inspect(source)
				if err != nil {
					return err
				}
				return output.Print(c.OutOrStdout(), summary, func(out io.Writer) error { return printBackupSummary(out, summary) })
			})
		},
	}
	from.Add(c)
	output.Add(c)
	return c
}

// printBackupSummary prints a backup's summary. Internal tables come last.
func printBackupSummary(out io.Writer, s *backup.Summary) error {
	w := columns.NewWriter(out)
	for _, line := range [][2]string{
		{"Cluster", cmp.Or(s.Cluster, "unknown (the file is from a server's data directory)")},
		{"Server", cmp.Or(s.Server, "unknown")},
		{"Taken", s.Time.Local().Format(time.RFC1123)},
		{"Revision", fmt.Sprint(s.Revision)},
		{"Log entry", fmt.Sprint(s.Index)},
		{"Feature level", describeLevel(s)},
		{"Addresses", fmt.Sprintf("%s for pods, %s for Services", clusternetwork.Text(s.Networking.PodCIDRs()), clusternetwork.Text(s.Networking.ServiceCIDRs()))},
		{"Domain", s.Networking.Domain},
		{"Objects", fmt.Sprint(s.Objects())},
		{"Encrypted", encryptionOf(s)},
		{"CA and keys", map[bool]string{true: "included, for --keep-identity", false: "not included"}[s.HasIdentity]},
		{"Size", bytesize.Format(s.Size)},
		{"SHA-256", s.SHA256},
	} {
		_, _ = fmt.Fprintf(w, "%s:\t%s\n", line[0], line[1])
	}
	_, _ = fmt.Fprintln(w, "\nRESOURCE\tOBJECTS\tSIZE")
	for _, internal := range []bool{false, true} {
		for _, r := range s.Resources {
			if strings.HasPrefix(r.Name, "_") == internal {
				_, _ = fmt.Fprintf(w, "%s\t%d\t%s\n", r.Name, r.Objects, bytesize.Format(r.Bytes))
			}
		}
	}
	return w.Flush()
}

func encryptionOf(s *backup.Summary) string {
	if s.KeyID == "" {
		return "no"
	}
	return "with the recovery key " + s.KeyID
}

// describeLevel formats a backup's feature level and the versions that can restore it.
func describeLevel(s *backup.Summary) string {
	if s.MusterVersion == "" {
		return fmt.Sprintf("%d (any version can restore it)", s.Level)
	}
	return fmt.Sprintf("%d (muster %s or later can restore it)", s.Level, s.MusterVersion)
}
