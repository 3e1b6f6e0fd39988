package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/explain/causes"
	"github.com/musterhq/muster/cmd/muster/internal/client/explain/pod"
	"github.com/musterhq/muster/internal/text/columns"
	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
)

func newExplain() *cobra.Command {
	c := &cobra.Command{Use: "explain", Short: "Diagnose a pending pod, a Service, an Ingress or a Gateway"}
	c.Long = c.Short + "."
	c.AddCommand(newExplainPod(), newExplainService())
	c.AddCommand(newExplainRoutingKinds()...)
	return c
}

func newExplainPod() *cobra.Command {
	var flags accessFlags
	var namespace string
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:     "pod NAME",
		Short:   "Show why a pod can or cannot be scheduled on each node, and what would help",
		Example: `  muster explain pod whoami-5d9c7b-x2x4z -n default`,
		Args:    cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			access, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			response, err := pod.Explain(c.Context(), access, client, &schedulerv1.ExplainRequest{Namespace: namespace, Name: args[0]})
			if err != nil {
				return err
			}
			for _, held := range pod.DeletedClaims(c.Context(), client, cmp.Or(namespace, access.Namespace, "default"), args[0]) {
				_, _ = fmt.Fprintf(c.ErrOrStderr(), "Warning: %s.\n", held)
			}
			return output.Print(c.OutOrStdout(), response, func(out io.Writer) error { return printExplanation(out, response) })
		},
	}
	flags.Add(c)
	output.Add(c)
	cmdline.AddNamespaceFlag(c, &namespace)
	return c
}

func printExplanation(out io.Writer, r *schedulerv1.ExplainResponse) error {
	if r.GetNodeName() != "" {
		_, _ = fmt.Fprintf(out, "The pod is scheduled on node %s. If it is not running, `kubectl describe pod` shows why.\n", r.GetNodeName())
	}
	if r.GetMessage() != "" {
		_, _ = fmt.Fprintln(out, r.GetMessage())
	}
	if len(r.GetWaitsFor()) > 0 {
		_, _ = fmt.Fprintf(out, "\nThe pod waits for volumes or devices:\n  %s\n\n", strings.Join(r.GetWaitsFor(), "\n  "))
	}
	if len(r.GetAdvice()) > 0 {
		_, _ = fmt.Fprintln(out, "\nAny of these would make the pod schedulable:")
		for _, advice := range r.GetAdvice() {
			_, _ = fmt.Fprintln(out, "  "+advice)
		}
		_, _ = fmt.Fprintln(out)
	}
	if len(r.GetNodes()) == 0 { // The cluster has no nodes, or the user may not list them.
		return nil
	}
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "NODE\tFITS\tSCORE\tWHY")
	for _, n := range r.GetNodes() {
		fits, score, why := "no", "-", strings.Join(n.GetReasons(), "; ")
		if n.GetFeasible() {
			fits, score = "yes", fmt.Sprint(n.GetScore())
			why = scores(n.GetScores())
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", n.GetNode(), fits, score, why)
	}
	return w.Flush()
}

// printReported prints the causes that only the server knows, as `muster status` does.
func printReported(out io.Writer, list causes.List) {
	if len(list.Reported) > 0 {
		_, _ = fmt.Fprintln(out, "`muster status` reports:")
	}
	for _, p := range list.Reported {
		_, _ = io.WriteString(out, describeProblem(p, time.Now()))
	}
}

func scores(by map[string]int64) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(by)) {
		parts = append(parts, fmt.Sprintf("%s %d", name, by[name]))
	}
	return strings.Join(parts, ", ")
}
