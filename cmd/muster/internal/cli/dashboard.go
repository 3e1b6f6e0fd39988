package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	"github.com/musterhq/muster/sdk"
)

func newDashboard() *cobra.Command {
	var flags accessFlags
	var noBrowser, direct bool
	c := &cobra.Command{
		Use:        "dashboard",
		SuggestFor: []string{"ui", "web", "login"},
		Short:      "Log in to the web dashboard",
		Long: `Print a link that logs you in to the web dashboard, and open it in a browser if this
machine has a desktop. The link works once, within a minute.

The dashboard acts as your kubeconfig's user. The session lasts at most 12 hours, and
ends earlier if your credential expires or is revoked. ` + "`muster token list`" + ` shows the
sessions, and ` + "`muster token revoke`" + ` ends them.

If standard output is not a terminal, it receives only the link, and no browser opens.`,
		Example: `  muster dashboard

  # Connect to a server directly, because the ingress is down
  muster dashboard --direct`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			access, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			login, err := createLoginCode(c.Context(), client)
			if err != nil {
				return grpccall.Wrap("create login link", err)
			}
			at := chooseDashboard(c.Context(), access, login.GetUrls(), direct)
			link := at.url + "/login#" + login.GetCode()
			if _, err := fmt.Fprintln(c.OutOrStdout(), link); err != nil {
				return err
			}
			explainLink(c.ErrOrStderr(), at, login.GetSessionExpires().AsTime())
			if cmdline.IsTerminal(c.OutOrStdout()) && !noBrowser && !at.unreachable {
				openBrowser(link)
			}
			return nil
		},
	}
	flags.Add(c)
	c.Flags().BoolVar(&noBrowser, "no-browser", false, "print the login link without opening a browser")
	c.Flags().BoolVar(&direct, "direct", false, "link to a server's dashboard port, even if the dashboard is published through the ingress")
	return c
}

func createLoginCode(ctx context.Context, client *sdk.Client) (login *sessionv1.CreateLoginCodeResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	err = grpccall.Retry(ctx, func() error { // An unused code expires.
		login, err = sessionv1.NewSessionServiceClient(client.Conn()).CreateLoginCode(ctx, &sessionv1.CreateLoginCodeRequest{})
		return err
	})
	if err == nil && len(login.GetUrls()) == 0 {
		err = errors.New("the server reported no address for the dashboard")
	}
	return login, err
}

func explainLink(out io.Writer, at dashboardAddress, until time.Time) {
	_, _ = fmt.Fprintf(out, "\nThe link works once, within a minute. The session ends at %s.\n", until.Local().Format("15:04 MST on January 2"))
	if at.port == "" {
		return
	}
	_, _ = fmt.Fprintln(out, "Your browser will warn about the certificate, unless it trusts the cluster's CA.")
	if at.unreachable {
		_, _ = fmt.Fprintf(out, "Warning: this machine cannot reach the dashboard at %s.\n", at.url)
	} else {
		_, _ = fmt.Fprintf(out, "The certificate's SHA-256 fingerprint is:\n  %s\n", at.fingerprint)
	}
	_, _ = fmt.Fprintf(out, "If your browser cannot connect, open a tunnel and change the link's host to localhost:\n  ssh -N -L %[1]s:%[2]s USER@SERVER\n", at.port, at.server)
}

// openBrowser opens a link if the user is at this machine's desktop. The link is already printed, so failures
// are ignored. A browser must not run as root.
func openBrowser(link string) {
	var command []string
	switch {
	case os.Getenv("SSH_CONNECTION") != "" || os.Geteuid() == 0:
		return
	case runtime.GOOS == "darwin":
		command = []string{"open"}
	case runtime.GOOS == "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler"}
	case os.Getenv("DISPLAY") != "" || os.Getenv("WAYLAND_DISPLAY") != "":
		command = []string{"xdg-open"}
	default:
		return
	}
	_ = exec.Command(command[0], append(command[1:], link)...).Start()
}
