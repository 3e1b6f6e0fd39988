package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/userfile"
)

const (
	// configFlag selects the configuration file. Neither it nor --help is a valid key in the file.
	configFlag = "config"
	// serviceConfig is the configuration file of the packaged systemd services.
	serviceConfig = "/etc/muster/muster.yaml"
	// serviceDir is the working directory of the services.
	serviceDir = "/"
)

// yamlFileFlags name further YAML files, which their components read.
var yamlFileFlags = []string{"audit-policy-file", "authentication-config", "dashboard-oidc-secrets", "image-credential-provider-config"}

// review collects what is wrong with a configuration that Muster could still run with.
type review struct {
	// mistakes stop a new machine. A member only logs them, so that an upgrade or a reboot cannot take it down.
	mistakes []error
	warnings []error
}

// addConfigFile lets a command read its flags from a file. Call it after adding the command's other flags and RunE.
func addConfigFile(c *cobra.Command) {
	path := c.Flags().String(configFlag, "", "YAML configuration `FILE` whose keys are flag names, such as \"data-dir: /srv/muster\"; command-line flags take precedence")
	var used []configEntry
	c.PreRunE = func(c *cobra.Command, _ []string) (err error) {
		var r review
		if *path == serviceConfig && os.Getenv("INVOCATION_ID") != "" { // systemd sets that variable
			r.completeEnvironment(serviceEnvironment)
		}
		if c.Flags().Changed(configFlag) {
			if used, err = r.readConfigFile(c, *path); err != nil {
				return cmdline.UsageError(err)
			}
		}
		r.lintFiles(c.Flags())
		return r.report(c)
	}
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error { return withOrigin(run(c, args), used) }
}

// withOrigin adds the line of the setting that an error is about, for values that are checked at startup.
func withOrigin(err error, entries []configEntry) error {
	if err == nil {
		return nil
	}
	for _, entry := range entries {
		if badflag.Is(err, entry.name) {
			return fmt.Errorf("%w (%s is set in %s)", err, entry.name, entry.at)
		}
	}
	return err
}

// inheritFromService gives a command that works on the default data directory some settings of the
// service that will run there. Flags on the command line take precedence.
func inheritFromService(c *cobra.Command, path string, flags ...string) {
	c.Long += "\n\nWithout --data-dir, these flags default to their values in " + path + ":\n--" + strings.Join(flags, ", --") + "."
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if c.Flags().Changed("data-dir") {
			return nil
		}
		if err := inherit(c, path, flags...); !errors.Is(err, fs.ErrPermission) {
			return err
		}
		return nil
	}
}

// inherit sets flags to the values that the service reads from a file, if the file exists.
func inherit(c *cobra.Command, path string, flags ...string) error {
	entries, err := readConfig(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if !slices.Contains(flags, entry.name) || c.Flags().Changed(entry.name) {
			continue
		}
		f := c.Flags().Lookup(entry.name)
		values, err := new(review).flagValues(f, entry, serviceDir) // The service reports the mistakes.
		if err != nil {
			return err
		}
		if cmdline.IsPath(f) && isRelative(values[0]) {
			values[0] = filepath.Join(serviceDir, values[0])
		}
		if err := entry.set(c.Flags(), values); err != nil {
			return err
		}
	}
	return err
}

// readConfigFile sets the flags that are in the file but not on the command line, and returns their entries.
func (r *review) readConfigFile(c *cobra.Command, path string) (used []configEntry, err error) {
	entries, err := readConfig(path)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil, fmt.Errorf("--%s: %w", configFlag, err)
	} else if err != nil {
		return nil, err
	}
	given := map[string]bool{}
	c.Flags().Visit(func(f *pflag.Flag) { given[f.Name] = true })
	// A token on the command line overrides both join and join-file.
	if given["join"] || given["join-file"] {
		given["join"], given["join-file"] = true, true
	}
	dir, _ := os.Getwd()
	seen := map[string]int{}
	for _, entry := range entries {
		// join may repeat, so that an appended token (echo 'join: TOKEN' >>FILE) overrides an older one.
		if first, twice := seen[entry.name]; twice && entry.name != "join" {
			return nil, fmt.Errorf("%s: %s is already set on line %d: remove one of the two", entry.at, entry.name, first)
		}
		seen[entry.name] = entry.line
		f := c.Flags().Lookup(entry.name)
		if f == nil || f.Hidden || f.Name == configFlag || f.Name == "help" {
			similar := cmdline.Suggestions(cmdline.FlagsAsCommands(c), strings.TrimLeft(entry.name, "-"), "")
			return nil, fmt.Errorf("%s: unknown key %s for `%s`%s", entry.at, entry.name, c.CommandPath(), similar)
		}
		if given[f.Name] {
			if _, err := new(review).flagValues(f, entry, dir); err != nil {
				return nil, err
			}
			continue
		}
		values, err := r.flagValues(f, entry, dir)
		if err == nil {
			err = entry.set(c.Flags(), values)
		}
		if err != nil {
			return nil, err
		}
		used = append(used, entry)
	}
	return used, nil
}

// lintFiles reviews the other YAML files. Their components report the files that are missing or invalid.
func (r *review) lintFiles(flags *pflag.FlagSet) {
	for _, name := range yamlFileFlags {
		path, _ := flags.GetString(name)
		if path == "" {
			continue
		}
		inside, _ := filepath.Glob(filepath.Join(path, "*.y*ml"))
		for _, file := range append(inside, path) {
			if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() { // A pipe can be read only once.
				text, _ := userfile.Read(file)
				r.mistakes = append(r.mistakes, userfile.Lint(text, file)...)
			}
		}
	}
}

// report returns the mistakes of a new machine as an error, and logs everything else.
func (r *review) report(c *cobra.Command) error {
	if dataDir, _ := c.Flags().GetString("data-dir"); len(r.mistakes) > 0 && !hasMember(dataDir) {
		return cmdline.UsageError(errors.Join(r.mistakes...))
	}
	problems := slices.Concat(r.mistakes, r.warnings)
	if len(problems) == 0 {
		return nil
	}
	var logs logFlags
	logs.format, _ = c.Flags().GetString("log-format")
	logs.level, _ = c.Flags().GetString(cmdline.LogLevelFlag)
	logger, err := logs.logger(c)
	if err != nil {
		return err
	}
	for _, problem := range problems {
		logger.Warn("configuration may not work as intended", "cause", problem)
	}
	return nil
}

// hasMember reports whether a component, or the server or the node of `muster start`, has joined a cluster.
func hasMember(dataDir string) bool {
	return slices.ContainsFunc([]string{"", "server", "agent"}, func(role string) bool {
		member, err := join.IsMember(filepath.Join(dataDir, role))
		return member || err != nil // The component reports a damaged membership.
	})
}
