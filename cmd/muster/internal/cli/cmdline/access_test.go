package cmdline

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestReportWaiting(t *testing.T) {
	for _, server := range []string{"", "10.0.0.1:6442"} {
		randtest.Bubble(t, func(t *testing.T) {
			var out bytes.Buffer
			var flags AccessFlags
			c := &cobra.Command{}
			c.SetErr(&out)
			c.SetContext(t.Context())
			flags.Add(c)
			flags.ReportWaiting(kubeconfig.Access{GRPC: []string{"10.0.0.1:6442"}}, func() string { return server })
			synctest.Sleep(grpccall.NoticeAfter + 1)
			if strings.Contains(out.String(), "waiting for a response from 10.0.0.1:6442") != (server == "") {
				t.Errorf("with server %q in use: %q", server, &out)
			}
		})
	}
}
