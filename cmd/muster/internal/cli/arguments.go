package cli

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/userfile"
)

// canonicalArguments gives the values of long flags the same meaning as in the configuration file.
func canonicalArguments(root *cobra.Command, args []string, stderr io.Writer) []string {
	c, _, err := root.Find(args)
	if err != nil {
		return args
	}
	out := slices.Clone(args)
	for i := 0; i < len(out) && out[i] != "--"; i++ {
		typed, value, inline := strings.Cut(out[i], "=")
		name, isLong := strings.CutPrefix(typed, "--")
		f := c.Flag(name)
		if f == nil || !isLong {
			continue
		}
		if inline {
			out[i] = typed + "=" + canonicalValue(c, f, withHome(value), stderr)
		} else if f.NoOptDefVal == "" && i+1 < len(out) {
			i++
			out[i] = canonicalValue(c, f, out[i], stderr)
		}
	}
	return out
}

// withHome expands the value of an argument like --output=~/config, because shells expand ~ only at the start of a word.
func withHome(value string) string {
	rest, ok := strings.CutPrefix(value, "~/")
	if !ok {
		return value
	}
	home, err := userfile.Path("~")
	if err != nil {
		return value
	}
	return home + "/" + rest
}

// canonicalValue expands paths only for servers and nodes, whose units have no shell to do so. The paths of
// other commands may be inside a container or a volume.
func canonicalValue(c *cobra.Command, f *pflag.Flag, value string, stderr io.Writer) string {
	if !cmdline.IsPath(f) || c.Flag("config") == nil {
		return cmdline.Canonical(f, value)
	}
	dir, _ := os.Getwd()
	path, warning, err := cmdline.Path(value, dir)
	for _, problem := range []error{warning, err} {
		if problem != nil {
			_, _ = fmt.Fprintf(stderr, "muster: warning: --%s: %v\n", f.Name, problem)
		}
	}
	return path
}
