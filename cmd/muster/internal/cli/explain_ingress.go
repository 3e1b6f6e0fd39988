package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/explain/ingress"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/sdk"
)

// routingKind is a kind that package explain/ingress can diagnose.
type routingKind struct {
	name, alias, shows string
	explain            func(ctx context.Context, client *sdk.Client, namespace, name string) (ingress.Explanation, error)
}

func newExplainRoutingKinds() (out []*cobra.Command) {
	for _, kind := range []routingKind{
		{"Ingress", "ing", "its class and addresses, the proxies, its\ncertificates, and the Service, port and ready endpoints of each rule", ingress.Ingress},
		{"Gateway", "gtw", "its class and addresses, the proxies, its\nlisteners and their certificates", ingress.Gateway},
		{"HTTPRoute", "route", "its Gateways and their addresses, the\nproxies, certificates, and the Service, port and ready endpoints of each rule", ingress.HTTPRoute},
	} {
		out = append(out, newExplainRoutingKind(kind))
	}
	return out
}

func newExplainRoutingKind(kind routingKind) *cobra.Command {
	var flags accessFlags
	var namespace string
	var output cmdline.OutputFlag
	word := strings.ToLower(kind.name)
	c := &cobra.Command{
		Use: word + " NAME", Aliases: []string{kind.alias}, Args: cmdline.ExactArgs(1),
		Short: "Show how the " + kind.name + " is served, and diagnose problems",
		Long: "Show how the " + kind.name + " is served: " + kind.shows + `.

The output ends with the object's warning events, any problems found, and how to fix
them. The command exits with status 1 if it finds a problem.

The diagnosis uses the objects that you have permission to read. For an administrator,
a node also tests whether the pods accept connections. The command sends no HTTP
request, and does not check DNS records or firewalls.`,
		Example: fmt.Sprintf("  muster explain %s site\n  muster explain %[1]s site -n shop -o json", word),
		RunE: func(c *cobra.Command, args []string) error {
			e, err := explainRouting(c.Context(), flags, kind, namespace, args[0])
			if err == nil {
				err = output.Print(c.OutOrStdout(), e, func(out io.Writer) error { return printRouting(out, e) })
			}
			if err == nil && !e.Works {
				err = fmt.Errorf("%s %s/%s has problems", word, e.Namespace, e.Name)
			}
			return err
		},
	}
	flags.Add(c)
	output.Add(c)
	cmdline.AddNamespaceFlag(c, &namespace)
	return c
}

func explainRouting(ctx context.Context, flags accessFlags, kind routingKind, namespace, name string) (ingress.Explanation, error) {
	access, client, err := flags.Connect()
	if err != nil {
		return ingress.Explanation{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	namespace = cmp.Or(namespace, access.Namespace)
	e, err := kind.explain(ctx, client, namespace, name)
	switch {
	case sdk.IsNotServed(err):
		return e, fmt.Errorf("the %s CRD is not installed: run `muster ingress gateway-api`", kind.name)
	case apierrors.IsNotFound(err):
		return e, fmt.Errorf("%s %q not found in namespace %s: list all with `kubectl get %s -A`, or select another namespace with -n", kind.name, name, namespace, strings.ToLower(kind.name))
	case err != nil:
		return e, grpccall.Wrap("explain", err)
	}
	e.AddReported(ctx, client, e.Kind, e.Namespace, e.Name)
	return e, nil
}

func printRouting(out io.Writer, e ingress.Explanation) error {
	_, _ = fmt.Fprintf(out, "%s %s/%s\n", e.Kind, e.Namespace, e.Name)
	for _, line := range [][2]string{
		{"Class", e.Class}, {"Parents", strings.Join(e.Parents, ", ")}, {"Addresses", cmp.Or(strings.Join(e.Addresses, ", "), "none")},
		{"Proxies", e.Proxies}, {"Not checked (no permission to read)", strings.Join(e.Unread, ", ")},
	} {
		if line[1] != "" {
			_, _ = fmt.Fprintf(out, "%s: %s.\n", line[0], line[1])
		}
	}
	w := columns.NewWriter(out)
	section(w, "LISTENER\tPORT\tHOST\tROUTES\tPROGRAMMED", e.Listeners, func(l ingress.Listener) string {
		return fmt.Sprintf("%s\t%d/%s\t%s\t%d\t%t", l.Name, l.Port, l.Protocol, cmp.Or(l.Host, "*"), l.Routes, l.Programmed)
	})
	section(w, "SECRET\tHOSTS\tCERTIFICATE", e.Certificates, func(c ingress.Certificate) string {
		return orDash(c.Secret) + "\t" + orDash(firstOf(c.Hosts)) + "\t" + c.State
	})
	section(w, "RULE\tSERVICE\tPORT\tREADY ENDPOINTS", e.Backends, func(b ingress.Backend) string {
		return b.Rule + "\t" + b.Service + "\t" + orDash(b.Port) + "\t" + cmp.Or(b.Note, firstOf(b.Ready))
	})
	section(w, "WARNING\tAGE\tMESSAGE", e.Warnings, func(x ingress.Warning) string {
		return x.Reason + "\t" + duration.HumanDuration(max(time.Since(x.Last), 0)) + "\t" + x.Message
	})
	_, _ = fmt.Fprintln(w)
	printReported(w, e.List)
	for i, problem := range slices.Concat(e.Hints, e.Problems) {
		if i > 0 {
			_, _ = fmt.Fprintln(w)
		}
		_, _ = fmt.Fprintln(w, sentence(problem))
	}
	switch {
	case !e.Works:
	case len(e.Warnings) > 0:
		_, _ = fmt.Fprintln(w, "No other problems found. See the warnings above.")
	case len(e.Unread) > 0:
		_, _ = fmt.Fprintln(w, "No other problems found in the objects that you can read.")
	case len(e.Hints) > 0 || len(e.Reported) > 0:
		_, _ = fmt.Fprintln(w, "No other problems found.")
	default:
		_, _ = fmt.Fprintln(w, "No problems found. No request was sent: if the host does not respond, check its DNS records and the firewall.")
	}
	return w.Flush()
}

// section prints a table, or nothing if there are no rows.
func section[T any](w io.Writer, head string, rows []T, text func(T) string) {
	if len(rows) > 0 {
		_, _ = fmt.Fprintln(w, "\n"+head)
	}
	for _, row := range rows {
		_, _ = fmt.Fprintln(w, text(row))
	}
}
