package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/settingsclient"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/sdk"
)

// settingRow is a row of `muster settings`.
type settingRow struct {
	Key string `json:"key"`
	// Value is the digest of a file's content.
	Value string `json:"value"`
	// Source is cluster, file, copied or default.
	Source string `json:"source"`
	// Servers is empty if the value applies to all servers.
	Servers []string `json:"servers,omitempty"`
	// Failures says for each server why it cannot apply the value.
	Failures map[string]string `json:"failures,omitempty"`
}

func listSettings(ctx context.Context, _ kubeconfig.Access, client *sdk.Client) ([]settingRow, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	stored, err := settingsclient.Read(ctx, client)
	return settingRows(stored), err
}

// settingRows omits the unset parts of the backup destination.
func settingRows(stored settings.Stored) (rows []settingRow) {
	sources := map[settings.Source]string{settings.Administrator: "cluster", settings.Flag: "file", settings.Copy: "copied", settings.Default: "default"}
	for _, key := range settings.Keys() {
		uses := stored.Uses(key)
		for _, use := range uses {
			if key.With != "" && !use.Values.Has(key.Name) {
				continue
			}
			row := settingRow{Key: key.Name, Value: use.Values[key.Name], Source: sources[use.Source], Failures: map[string]string{}}
			if len(uses) > 1 {
				row.Servers = use.Servers
			}
			for _, server := range use.Servers {
				if cause, failed := stored.Servers[server].Failures[key.Name]; failed {
					row.Failures[server] = cause
				}
			}
			rows = append(rows, row)
		}
	}
	return rows
}

func printSettings(out io.Writer, rows []settingRow) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "KEY\tVALUE\tSOURCE")
	for _, row := range rows {
		source := row.Source
		if len(row.Servers) > 0 {
			source += " on " + strings.Join(row.Servers, ", ")
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", row.Key, orDash(printable.Escape(row.Value)), printable.Escape(source))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, row := range rows {
		for _, server := range slices.Sorted(maps.Keys(row.Failures)) {
			_, _ = fmt.Fprintln(out, printable.Escape(fmt.Sprintf("Server %s cannot apply %s: %s", server, row.Key, row.Failures[server])))
		}
	}
	return nil
}
