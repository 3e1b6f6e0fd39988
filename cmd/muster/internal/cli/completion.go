package cli

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	// completeTimeout limits a request to the cluster. It is short because the user is waiting.
	completeTimeout = time.Second
	// maxCompletions limits the number of names that are listed.
	maxCompletions = 500
)

// argumentNames completes positional arguments, by command path. Other commands complete file names if their
// usage line contains FILE or PATH, and nothing otherwise.
var argumentNames = map[string]cobra.CompletionFunc{
	"muster member remove":   once(fromCluster(memberNames)),
	"muster member transfer": once(fromCluster(memberNames)),
	"muster member promote":  once(fromCluster(memberNames)),
	"muster member replace":  once(fromCluster(memberNames)),
	"muster explain pod":     once(fromCluster(objectNames[*corev1.Pod])),
	"muster explain service": once(fromCluster(objectNames[*corev1.Service])),
	"muster explain ingress": once(fromCluster(objectNames[*networkingv1.Ingress])),
	"muster image remove":    fromCluster(imageNames),
	"muster token revoke":    fromCluster(tokenIDs),
	"muster node revoke":     once(fromCluster(objectNames[*corev1.Node])),
}

// flagNames completes flag values, by flag name. Flags that take a path are in flagFiles.
var flagNames = map[string]cobra.CompletionFunc{
	"context":    contextNames,
	"namespace":  fromCluster(objectNames[*corev1.Namespace]),
	"node":       fromCluster(objectNames[*corev1.Node]),
	"role":       cobra.FixedCompletions([]string{"node", "server", "scheduler", "controller-manager"}, cobra.ShellCompDirectiveNoFileComp),
	"log-format": cobra.FixedCompletions([]string{"text", "json"}, cobra.ShellCompDirectiveNoFileComp),
	"log-level":  cobra.FixedCompletions([]string{"debug", "info", "warn", "error"}, cobra.ShellCompDirectiveNoFileComp),
}

var flagFiles = map[string]cobra.ShellCompDirective{
	"kubeconfig": cobra.ShellCompDirectiveDefault, "config": cobra.ShellCompDirectiveDefault, "join-file": cobra.ShellCompDirectiveDefault,
	"audit-policy-file": cobra.ShellCompDirectiveDefault, "audit-log-path": cobra.ShellCompDirectiveDefault, "authentication-config": cobra.ShellCompDirectiveDefault,
	"resolv-conf": cobra.ShellCompDirectiveDefault, "containerd": cobra.ShellCompDirectiveDefault, "filename": cobra.ShellCompDirectiveDefault,
	"file": cobra.ShellCompDirectiveDefault, "output": cobra.ShellCompDirectiveDefault,
	"data-dir": cobra.ShellCompDirectiveFilterDirs, "server-dir": cobra.ShellCompDirectiveFilterDirs,
	"out-dir": cobra.ShellCompDirectiveFilterDirs, "registry-config": cobra.ShellCompDirectiveFilterDirs, "cni-conf-dir": cobra.ShellCompDirectiveFilterDirs, "dir": cobra.ShellCompDirectiveFilterDirs,
}

// completeNames registers shell completion for the arguments and flags of c and its subcommands.
func completeNames(c *cobra.Command) {
	for _, sub := range c.Commands() {
		completeNames(sub)
	}
	if names := argumentNames[c.CommandPath()]; names != nil {
		c.ValidArgsFunction = names
	} else if !strings.Contains(c.Use, "FILE") && !strings.Contains(c.Use, "PATH") && c.ValidArgsFunction == nil {
		c.ValidArgsFunction = cobra.NoFileCompletions
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if _, done := c.GetFlagCompletionFunc(f.Name); !done {
			_ = c.RegisterFlagCompletionFunc(f.Name, flagCompletion(f)) // fails only if already registered
		}
	})
}

func flagCompletion(f *pflag.Flag) cobra.CompletionFunc {
	if names := flagNames[f.Name]; names != nil {
		return names
	}
	directive, isFile := flagFiles[f.Name]
	if !isFile {
		directive = cobra.ShellCompDirectiveNoFileComp
	}
	return cobra.FixedCompletions(nil, directive)
}

// once completes the first argument only.
func once(names cobra.CompletionFunc) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return names(c, args, prefix)
	}
}

// valueOf returns a flag's value, or "" if the command has no such flag.
func valueOf(c *cobra.Command, name string) string {
	if f := c.Flags().Lookup(name); f != nil {
		return f.Value.String()
	}
	return ""
}

func contextNames(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	return kubeconfig.Contexts(valueOf(c, "kubeconfig")), cobra.ShellCompDirectiveNoFileComp
}

// nameLister lists names in a cluster. For namespaced objects it uses the Access's namespace.
type nameLister func(context.Context, *sdk.Client, kubeconfig.Access) []string

// fromCluster completes names from the cluster that the command's flags select. It ignores errors, because a
// message would end up in the user's command line.
func fromCluster(ask nameLister) cobra.CompletionFunc {
	return func(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		flags := cmdline.AccessFlagsOf(c)
		access, client, err := flags.Dial()
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(context.Background(), completeTimeout)
		defer cancel()
		access.Namespace = cmp.Or(valueOf(c, "namespace"), access.Namespace)
		return ask(ctx, client, access), cobra.ShellCompDirectiveNoFileComp
	}
}

func memberNames(ctx context.Context, client *sdk.Client, _ kubeconfig.Access) []string {
	response, err := clusterv1.NewClusterServiceClient(client.Conn()).ListMembers(ctx, &clusterv1.ListMembersRequest{})
	if err != nil {
		return nil
	}
	var out []string
	for _, m := range response.GetMembers() {
		out = append(out, m.GetId())
	}
	return out
}

func objectNames[T sdk.Object](ctx context.Context, client *sdk.Client, access kubeconfig.Access) []string {
	namespace := access.Namespace
	switch any(*new(T)).(type) {
	case *corev1.Node, *corev1.Namespace:
		namespace = ""
	}
	page, err := sdk.List[T](ctx, client, sdk.ListOptions{Namespace: namespace, Limit: maxCompletions})
	if err != nil {
		return nil
	}
	var out []string
	for _, object := range page.Items {
		out = append(out, object.GetName())
	}
	return out
}

func imageNames(ctx context.Context, _ *sdk.Client, access kubeconfig.Access) []string {
	images, _ := listImages(ctx, access)
	var out []string
	for _, image := range images {
		out = append(out, image.Name)
	}
	return out
}
