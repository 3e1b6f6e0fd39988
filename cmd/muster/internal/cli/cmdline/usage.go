// Package cmdline holds what the client and host commands share: usage errors, output formats, confirmation
// prompts, verbosity, and the flags that select a cluster or a backup.
package cmdline

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/badflag"
)

// usageError distinguishes an invalid command line from a failure at run time.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// UsageError marks err as a mistake in the command line, for which the exit code is 2.
func UsageError(err error) error { return usageError{err} }

// IsUsage reports whether err is a mistake in the command line.
func IsUsage(err error) bool { return errors.As(err, new(usageError)) }

// maxTypoDistance is the largest edit distance for which a name is suggested.
const maxTypoDistance = 2

// RejectUnknownCommands makes every command group fail on an unknown subcommand. By default, Cobra prints the
// help and reports success.
func RejectUnknownCommands(c *cobra.Command) {
	for _, sub := range c.Commands() {
		RejectUnknownCommands(sub)
	}
	if c.Runnable() || !c.HasSubCommands() {
		return
	}
	c.Args = cobra.ArbitraryArgs
	c.DisableFlagsInUseLine = true // a group has no flags
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}
		return unknownCommand(c, args[0])
	}
	// A mistyped command also has unknown flags. Report the command, which is the real mistake.
	c.SetFlagErrorFunc(func(at *cobra.Command, err error) error {
		if words := at.Flags().Args(); at == c && len(words) > 0 {
			return unknownCommand(c, words[0])
		}
		return UnknownFlag(at, err)
	})
}

// RejectUnknownHelpTopics makes `help` fail on an unknown command. By default, Cobra prints the root help.
func RejectUnknownHelpTopics(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, err := root.Find([]string{"help"})
	if err != nil || help == root {
		return
	}
	help.Run = nil
	help.RunE = func(_ *cobra.Command, args []string) error {
		c, rest, err := root.Find(args)
		if err != nil {
			return UsageError(err)
		}
		if len(rest) > 0 && c.HasSubCommands() {
			return unknownCommand(c, rest[0])
		}
		c.InitDefaultHelpFlag()
		return c.Help()
	}
}

const (
	useKubectl = "use kubectl for that; `muster kubeconfig --output ~/.kube/config` configures it for this cluster"
	removeNode = "`kubectl delete node NAME` deletes a Node, and `muster node revoke NAME` also revokes its certificate"
	addServer  = "create a token with `muster token create --role server`, and run `muster start --join TOKEN` on the new machine"
	addNode    = "create a token with `muster token create --role node`, and run `muster agent --join TOKEN` on the new machine"
	renew      = "`muster certificate renew` renews certificates, and `muster rotate ca` replaces the CA"
)

// foreignCommands has advice for commands and flags that users know from other tools.
var foreignCommands = map[string]string{
	"muster join":          "use `muster start --join TOKEN` to join as a server and a node, or `muster agent --join TOKEN` to join as a node only",
	"muster stop":          "stop the process or its service (systemctl stop muster); pods keep running",
	"muster node drain":    useKubectl,
	"muster node remove":   removeNode,
	"muster node delete":   removeNode,
	"muster get":           useKubectl,
	"muster ps":            useKubectl,
	"muster run":           useKubectl,
	"muster kubectl":       useKubectl,
	"muster member add":    addServer,
	"muster node add":      addNode,
	"muster node cordon":   useKubectl,
	"muster describe":      useKubectl,
	"muster exec":          useKubectl,
	"muster server list":   "`muster member list` lists the servers",
	"muster server remove": "`muster member remove NAME` removes a server",
	"muster delete":        useKubectl,
	"muster diff":          "`muster apply --dry-run -f PATH` lists the objects that would change, and kubectl diff shows the changes",
	"muster reset":         "`muster leave` removes this machine from its cluster; if the cluster is gone, use `muster uninstall`; the machine can rejoin once its Node is deleted",

	// The most similar name would do something else.
	"muster init":          "`muster start` creates a cluster on this machine, and `muster machine init USER@HOST` creates one over SSH",
	"muster install":       "to install Muster as a service, run the release's install.sh; `muster start` runs it in the foreground",
	"muster restart":       "restart the service (systemctl restart muster); pods keep running",
	"muster volume remove": "Muster has no command that deletes a volume: the reclaim policy decides what happens to the volume of a deleted PVC",

	// Rotation of certificates in K3s.
	"muster certificate rotate": renew,
	"muster rotate certificate": renew,

	// Subcommands of kubectl rollout.
	"muster rollout history": useKubectl,
	"muster rollout pause":   useKubectl,
	"muster rollout restart": useKubectl,
	"muster rollout resume":  useKubectl,
	"muster rollout undo":    "`muster rollout abort` rolls back a rollout in progress, and kubectl rollout undo restores the previous template",

	// Flags of kubectl apply.
	"muster apply --all":             usePrune,
	"muster apply --applyset":        usePrune,
	"muster apply --prune-allowlist": usePrune,
	"muster apply -l":                "muster apply applies all objects in a file: use kubectl apply to select by label",
	"muster apply --selector":        "muster apply applies all objects in a file: use kubectl apply to select by label",
	"muster apply -o":                "kubectl get -f PATH -o yaml shows the stored objects",
	"muster apply --output":          "kubectl get -f PATH -o yaml shows the stored objects",
	"muster apply --force":           "to delete and re-create objects, use kubectl replace --force; to override field conflicts, use --force-conflicts",
	"muster apply --grace-period":    "pruned pods have their own grace period: use kubectl delete to override it",
}

const usePrune = "muster apply --prune NAME deletes the objects that earlier applies with the same NAME had"

// adviceAnnotation is the prefix of the annotations that Advise sets.
const adviceAnnotation = "advice "

// Advise sets what c says about subcommands or flags that it lacks. Each key lists their names, separated by spaces.
func Advise(c *cobra.Command, advice map[string]string) {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	for words, text := range advice {
		for word := range strings.FieldsSeq(words) {
			c.Annotations[adviceAnnotation+word] = text
		}
	}
}

func foreignAdvice(c *cobra.Command, word string) string {
	return cmp.Or(c.Annotations[adviceAnnotation+word], foreignCommands[c.CommandPath()+" "+word])
}

// RejectUnknownShells makes `completion` fail on an unknown shell. Call it after SetOut, because Cobra's
// completion command captures the output stream when it is created.
func RejectUnknownShells(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	if c, _, err := root.Find([]string{"completion"}); err == nil && c != root {
		RejectUnknownCommands(c)
	}
}

func unknownCommand(group *cobra.Command, word string) error {
	if known := foreignAdvice(group, word); known != "" {
		return UsageError(fmt.Errorf("unknown command %q: %s", group.CommandPath()+" "+word, known))
	}
	advice := Suggestions(group, word, group.CommandPath()+" ")
	if advice == "" && group.HasParent() {
		advice = subcommands(group)
	}
	return UsageError(fmt.Errorf("unknown command %q for %q%s", word, group.CommandPath(), advice))
}

// subcommands returns a suffix that lists a group's subcommands.
func subcommands(group *cobra.Command) string {
	var names []string
	for _, sub := range group.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	return "; subcommands: " + strings.Join(names, ", ")
}

// UnknownFlag turns a flag error into a usage error, with suggestions for a mistyped flag.
func UnknownFlag(c *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok && invalid.GetFlag().Value.Type() == "bool" {
		return UsageError(fmt.Errorf("--%s is a boolean flag and accepts only true or false; got %q", invalid.GetFlag().Name, invalid.GetValue()))
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return UsageError(InvalidValue(err))
	}
	dashes := "--"
	if len(unknown.GetSpecifiedName()) == 1 {
		dashes = "-"
	}
	if known := foreignAdvice(c, dashes+unknown.GetSpecifiedName()); known != "" {
		return UsageError(fmt.Errorf("unknown flag %s%s: %s", dashes, unknown.GetSpecifiedName(), known))
	}
	return UsageError(fmt.Errorf("%w%s", err, Suggestions(FlagsAsCommands(c), unknown.GetSpecifiedName(), "--")))
}

// FlagsAsCommands wraps c's flags as commands for Suggestions, because Cobra only suggests commands.
func FlagsAsCommands(c *cobra.Command) *cobra.Command {
	flags := &cobra.Command{}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flags.AddCommand(&cobra.Command{Use: f.Name, SuggestFor: foreignFlags[f.Name], Run: func(*cobra.Command, []string) {}})
		}
	})
	return flags
}

// Suggestions returns a "did you mean" suffix for a mistyped word, or "" if no name is similar.
func Suggestions(c *cobra.Command, word, prefix string) string {
	c.SuggestionsMinimumDistance = maxTypoDistance
	if len(word) <= maxTypoDistance+1 { // otherwise a short word would match everything
		c.SuggestionsMinimumDistance = 1
	}
	var out []string
	for _, name := range slices.Compact(c.SuggestionsFor(word)) {
		out = append(out, "`"+prefix+name+"`")
	}
	if len(out) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(out, " or ") + "?"
}

// NoArgs is cobra.NoArgs with a usage error that suggests subcommands.
func NoArgs(c *cobra.Command, args []string) error {
	if len(args) > 0 && c.HasSubCommands() {
		return unknownCommand(c, args[0])
	}
	if len(args) > 0 {
		return UsageError(fmt.Errorf("%s takes no arguments, got %q", c.CommandPath(), args[0]))
	}
	return nil
}

// ExactArgs is cobra.ExactArgs with a usage error that names the arguments.
func ExactArgs(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error { return asUsage(c, cobra.ExactArgs(n)(c, args), args) }
}

// MinArgs is cobra.MinimumNArgs with a usage error that names the arguments.
func MinArgs(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error { return asUsage(c, cobra.MinimumNArgs(n)(c, args), args) }
}

// MaxArgs is cobra.MaximumNArgs with a usage error that names the arguments.
func MaxArgs(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error { return asUsage(c, cobra.MaximumNArgs(n)(c, args), args) }
}

func asUsage(c *cobra.Command, err error, args []string) error {
	if err == nil {
		return nil
	}
	_, wanted, _ := strings.Cut(c.Use, " ")
	if len(args) == 0 {
		return UsageError(fmt.Errorf("%s needs %s", c.CommandPath(), wanted))
	}
	if optional, ok := strings.CutPrefix(wanted, "["); ok {
		return UsageError(fmt.Errorf("%s takes at most one %s, got %q", c.CommandPath(), strings.TrimSuffix(optional, "]"), args))
	}
	return UsageError(fmt.Errorf("%s needs %s, got %q", c.CommandPath(), wanted, args))
}

// OneOf returns a usage error unless a flag's value is one of the choices.
func OneOf(flag, value string, choices ...string) error {
	if slices.Contains(choices, value) {
		return nil
	}
	last := len(choices) - 1
	return UsageError(badflag.Errorf(flag, "--%s %q: choose %s or %s", flag, value, strings.Join(choices[:last], ", "), choices[last]))
}

// foreignFlags lists, for each Muster flag, its names in Kubernetes, kubeadm, K3s and Docker Swarm. The address
// flags of servers and nodes also suggest each other.
var foreignFlags = map[string][]string{
	clusternetwork.PodFlag:     {"cluster-cidr", "pod-network-cidr", "default-addr-pool"},
	clusternetwork.ServiceFlag: {"service-cluster-ip-range"},
	clusternetwork.DomainFlag:  {"service-dns-domain"},
	"join":                     {"token", "server"},
	"name":                     {"node-name", "hostname-override"},
	"advertise-address":        {"advertise-addr", "apiserver-advertise-address", "bind-address", "node-ip"},
	"node-ip":                  {"advertise-address", "advertise-addr"},
	"node-labels":              {"node-label", "labels", "label"},
	"register-with-taints":     {"node-taint", "taints"},
	"tls-san":                  {"apiserver-cert-extra-sans"},
	"containerd":               {"container-runtime-endpoint", "cri-socket"},
	"registry-config":          {"private-registry"},
	"mirror":                   {"registry-mirror"},
	"external-ip":              {"node-external-ip"},
	"overlay":                  {"flannel-backend"},
	"cni-conf-dir":             {"network-plugin"},
	"yes":                      {"force", "assume-yes"},
}

// RunsServerAnnotation marks the commands that run a server.
const RunsServerAnnotation = "runs-server"
