package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/settingsclient"
	"github.com/musterhq/muster/internal/model/settings"
)

func newSettings() *cobra.Command {
	c := &cobra.Command{
		Use:        "settings",
		SuggestFor: []string{"config", "configure"},
		Short:      "Show and change the settings that all servers share",
		Long: `Show and change the settings that all servers share. A change needs no restart. The
keys are flags of the server, and ` + "`muster server --help`" + ` describes them.

A value that you set here takes precedence over the servers' configuration files. A key
that all servers have in their files also applies to the servers that you add later.

The default subcommand is list.`,
		Example: `  muster settings
  muster settings set load-balancer-pool=192.168.1.240-192.168.1.250
  muster settings unset backup-every`,
	}
	list := &cobra.Command{Use: "list", Short: "List the settings with their values and sources"}
	c.AddCommand(showCommand(list, listSettings, printSettings), newSettingsSet(), newSettingsUnset())
	return showCommand(c, listSettings, printSettings)
}

func newSettingsSet() *cobra.Command {
	var flags cmdline.AccessFlags
	c := &cobra.Command{
		Use:   "set KEY=VALUE...",
		Short: "Set settings on all servers",
		Long: `Set settings on all servers, in one transaction. Separate the items of a list with
commas. For a key that names a file, give a path on this computer: the cluster stores
the file's content. To change the backup destination, use ` + "`muster backup setup`" + `.`,
		Example: `  muster settings set backup-every=6h backup-keep=28
  muster settings set disable=ingress,load-balancer
  muster settings set authentication-config=./oidc.yaml`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeSettings("="),
		RunE: func(c *cobra.Command, args []string) error {
			values, err := parseSettings(args)
			if err != nil {
				return cmdline.UsageError(err)
			}
			return changeSettings(c, &flags, values, nil)
		},
	}
	flags.Add(c)
	return c
}

func newSettingsUnset() *cobra.Command {
	var flags cmdline.AccessFlags
	c := &cobra.Command{
		Use:               "unset KEY...",
		Short:             "Return settings to the servers' files, or to their defaults",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeSettings(""),
		RunE: func(c *cobra.Command, names []string) error {
			for _, name := range names {
				key, err := lookupSetting(name)
				if err != nil {
					return cmdline.UsageError(err)
				}
				if key.With != "" {
					return cmdline.UsageError(errBackupSetting(name))
				}
			}
			return changeSettings(c, &flags, nil, names)
		},
	}
	flags.Add(c)
	return c
}

func completeSettings(suffix string) cobra.CompletionFunc {
	var names []string
	for _, key := range settings.Keys() {
		names = append(names, key.Name+suffix)
	}
	return cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp|cobra.ShellCompDirectiveNoSpace)
}

func lookupSetting(name string) (settings.Key, error) {
	key, ok := settings.Lookup(name)
	if !ok {
		return key, fmt.Errorf("%q is not a cluster setting: `muster settings` lists them. A machine's own keys are in /etc/muster/muster.yaml", name)
	}
	return key, nil
}

func errBackupSetting(name string) error {
	return fmt.Errorf("%s is part of the backup destination: change it with `muster backup setup`, which tests the destination first", name)
}

// parseSettings returns the values of KEY=VALUE arguments, with the contents of their files.
func parseSettings(args []string) (settings.Values, error) {
	values := settings.Values{}
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fmt.Errorf("%q has no value: write KEY=VALUE", name)
		}
		key, err := lookupSetting(name)
		switch {
		case err != nil:
			return nil, err
		case key.With == settings.BackupTo, name == settings.BackupTo && value != "": // An empty value chooses the servers' own disks.
			return nil, errBackupSetting(name)
		case values.Has(name):
			return nil, fmt.Errorf("%s is given twice: separate the items of a list with commas", name)
		case key.File:
			value, err = settingsclient.ReadFile(value)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		values[name] = value
	}
	_, err := settings.Parse(values)
	return values, err
}

// changeSettings stores a change, and shows the values that then apply.
func changeSettings(c *cobra.Command, flags *cmdline.AccessFlags, set settings.Values, unset []string) error {
	_, client, err := flags.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	stored, err := settingsclient.Change(c.Context(), client, set, unset)
	if err != nil {
		return err
	}
	rows := slices.DeleteFunc(settingRows(stored), func(row settingRow) bool { return !set.Has(row.Key) && !slices.Contains(unset, row.Key) })
	if err := printSettings(c.OutOrStdout(), rows); err != nil {
		return err
	}
	if slices.ContainsFunc(rows, func(row settingRow) bool { return len(row.Failures) > 0 }) {
		return errors.New("the change is stored, but a server cannot apply it: remove the cause, or change the setting again")
	}
	return nil
}
