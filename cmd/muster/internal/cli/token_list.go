package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/userfile"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	"github.com/musterhq/muster/sdk"
)

// tokenLimit is the most bytes read for a token, far more than any token needs.
const tokenLimit = 64 << 10

func newTokenList() *cobra.Command {
	var flags accessFlags
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "list",
		Short: "List valid tokens",
		Long: `List the valid join tokens, user tokens, invitations and dashboard sessions.

Token IDs are not secret. The tokens themselves cannot be shown, because the cluster
stores only their hashes. Service account tokens and OIDC tokens are not stored, and
are not listed.`,
		Example: `  muster token list
  muster token list -o json`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.credentials(c.Context(), "list tokens", func(ctx context.Context, service credentialv1.CredentialServiceClient) error {
				list, err := service.ListTokens(ctx, &credentialv1.ListTokensRequest{})
				if err != nil {
					return err
				}
				return output.Print(c.OutOrStdout(), list, func(out io.Writer) error { return printTokens(out, list.GetTokens()) })
			})
		},
	}
	flags.Add(c)
	output.Add(c)
	return c
}

func newTokenRevoke() *cobra.Command {
	var flags accessFlags
	var users []string
	confirm := cmdline.ConfirmFlags{TerminalOnly: true}
	c := &cobra.Command{
		Use:        "revoke [ID...]",
		SuggestFor: []string{"delete", "rm", "remove"},
		Short:      "Revoke tokens",
		Long: `Revoke tokens on all servers. Specify tokens by the IDs from ` + "`muster token list`" + ` or
with --user, or use - to read a token from standard input. If any token is not found,
none is revoked. On a terminal, the command asks for confirmation.

Open requests that use a revoked token, such as a watch or kubectl exec, end within
about a second. Objects that were created with the token remain. Machines that joined
with a revoked token stay in the cluster, because they have their own certificates.`,
		Example: `  muster token revoke 3f9a1c20b7e4
  muster token revoke --user alice
  muster token revoke - <leaked.txt`,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args)+len(users) == 0 {
				return cmdline.UsageError(errors.New("specify a token ID from `muster token list`, or --user NAME"))
			}
			if err := readToken(c, args); err != nil {
				return err
			}
			return flags.credentials(c.Context(), "revoke tokens", func(ctx context.Context, service credentialv1.CredentialServiceClient) error {
				request := &credentialv1.RevokeTokensRequest{Tokens: args, Users: users}
				if !confirm.Unattended(c) {
					list, err := service.ListTokens(ctx, &credentialv1.ListTokensRequest{})
					if err != nil {
						return err
					}
					if err := confirm.AskAbout(c, tokenRevocationPlan(request, list.GetTokens())); err != nil {
						return err
					}
				}
				ctx, cancel := context.WithTimeout(c.Context(), grpccall.Timeout) // The prompt may have outlasted the first timeout.
				defer cancel()
				revoked, err := service.RevokeTokens(ctx, request)
				for _, t := range revoked.GetTokens() {
					_, _ = fmt.Fprintf(c.OutOrStdout(), "%s token %s for %s is revoked\n", kindOfToken(t), t.GetId(), holderOf(t))
				}
				return err
			})
		},
	}
	flags.Add(c)
	c.Flags().StringArrayVar(&users, "user", nil, "revoke all tokens of the user `NAME`")
	confirm.AddYes(c)
	return c
}

// tokenRevocationPlan says who holds the tokens that a request selects.
func tokenRevocationPlan(request *credentialv1.RevokeTokensRequest, valid []*credentialv1.Token) string {
	plan := "This revokes:"
	for _, text := range request.GetTokens() {
		if at := slices.IndexFunc(valid, func(t *credentialv1.Token) bool { return t.GetId() == text }); at >= 0 {
			plan += fmt.Sprintf("\n  %s token %s for %s", kindOfToken(valid[at]), text, holderOf(valid[at]))
		} else {
			plan += fmt.Sprintf("\n  the token that begins with %.12q", text) // The text may be a secret.
		}
	}
	for _, user := range request.GetUsers() {
		plan += fmt.Sprintf("\n  all tokens, dashboard sessions and sent or received invitations of the user %q", user)
	}
	return plan
}

// readToken replaces the argument "-" with the token on standard input.
func readToken(c *cobra.Command, args []string) error {
	for i, arg := range args {
		if arg != "-" {
			continue
		}
		content, err := io.ReadAll(io.LimitReader(cmdline.Stdin(c), tokenLimit))
		if err != nil {
			return fmt.Errorf("read token: %w", err)
		}
		args[i] = strings.ToValidUTF8(strings.TrimSpace(string(userfile.Text(content))), "?")
	}
	return nil
}

// credentials connects and runs do against CredentialService.
func (f *accessFlags) credentials(ctx context.Context, operation string, do func(context.Context, credentialv1.CredentialServiceClient) error) error {
	_, client, err := f.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	err = do(ctx, credentialv1.NewCredentialServiceClient(client.Conn()))
	if err != nil {
		return grpccall.Wrap(operation, err)
	}
	return nil
}

func printTokens(out io.Writer, tokens []*credentialv1.Token) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "ID\tKIND\tFOR\tEXPIRES\tLEFT")
	for _, t := range tokens {
		end := t.GetExpires().AsTime()
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", t.GetId(), kindOfToken(t), holderOf(t), end.Local().Format(time.DateTime), pki.FormatDuration(max(time.Until(end), 0)))
	}
	return w.Flush()
}

func kindOfToken(t *credentialv1.Token) string {
	return strings.ToLower(strings.TrimPrefix(t.GetKind().String(), "TOKEN_KIND_"))
}

// holderOf describes who can use a token. It quotes control characters, so that a name cannot forge a table
// row.
func holderOf(t *credentialv1.Token) string {
	text := t.GetUser() + strings.Join(t.GetRoles(), ",")
	if groups := slices.Concat(t.GetGroups(), t.GetNodes()); len(groups) > 0 {
		text += " (" + strings.Join(groups, ",") + ")"
	}
	if by := t.GetInvitedBy(); by != "" {
		text += " (invited by " + by + ")"
	}
	if strings.ContainsFunc(text, unicode.IsControl) {
		return fmt.Sprintf("%q", text)
	}
	return text
}

func tokenIDs(ctx context.Context, client *sdk.Client, _ kubeconfig.Access) []string {
	list, _ := credentialv1.NewCredentialServiceClient(client.Conn()).ListTokens(ctx, &credentialv1.ListTokensRequest{}) // On an error, there are no completions.
	var out []string
	for _, t := range list.GetTokens() {
		out = append(out, t.GetId())
	}
	return out
}
