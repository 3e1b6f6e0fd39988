package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workstation"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/floor"
)

func newCompose() *cobra.Command {
	c := &cobra.Command{
		Use:        "compose",
		SuggestFor: []string{"stack", "docker-compose"},
		Short:      "Run a Docker Compose project on the cluster",
		Long: `Run a Docker Compose project on the cluster. The commands find and read the Compose files
as Docker Compose does, and accept its flags before or after the verb.

A project becomes ordinary objects in a namespace with the project's name. The commands that
act only on deployed services, such as ps, logs and down, also work with just --project-name.`,
	}
	c.AddCommand(newComposeUp(), newComposeDown(), newComposePs(), newComposeLogs(),
		newComposeExec(), newComposeRestart(), newComposeConvert())
	c.AddCommand(newComposeCreate(), newComposeStart(), newComposeStop(), newComposeKill(), newComposeRm(), newComposeFailover())
	c.AddCommand(newComposeRun(), newComposePull(), newComposeBuild(), newComposeConfig(), newComposeCp(),
		newComposeLs(), newComposePort(), newComposeImages(), newComposeVersion())
	cmdline.Advise(c, map[string]string{
		"push":          "use `muster compose build --push`",
		"pause unpause": "Muster does not freeze containers: use `muster compose stop` and `muster compose start`",
		"scale":         "use `muster compose up --scale SERVICE=NUMBER`",
		"top stats":     "use `muster top -n PROJECT`",
		"events":        "use `muster events -n PROJECT`",
		"volumes":       "use `muster volume list`",
		"attach wait":   "use kubectl with a pod from `muster compose ps`",
		"watch":         "Muster does not synchronize files: run `muster compose up --build` after a change",
	})
	return c
}

// composeFlags select a project and a cluster.
type composeFlags struct {
	access    accessFlags
	project   project.Options
	namespace string
}

// addProject adds the flags that need no cluster. Call it after the command's own flags, which may take -f or -p.
func (f *composeFlags) addProject(c *cobra.Command) {
	flags := c.Flags()
	ifFree := func(short string) string {
		if flags.ShorthandLookup(short) != nil {
			return ""
		}
		return short
	}
	flags.StringArrayVarP(&f.project.Files, "file", ifFree("f"), nil,
		"Compose `FILE`, or - for standard input (repeatable; default: $COMPOSE_FILE, then compose.yaml in this directory or a parent)")
	flags.StringVarP(&f.project.Name, "project-name", ifFree("p"), "",
		"`NAME` of the project (default: $COMPOSE_PROJECT_NAME, then the file's name key, then its directory)")
	flags.StringArrayVar(&f.project.EnvFiles, "env-file", nil, "`FILE` with variables for the Compose file (repeatable; default: .env)")
	flags.StringArrayVar(&f.project.Profiles, "profile", nil,
		"`NAME` of a Compose profile to enable (repeatable; default: $COMPOSE_PROFILES)")
	flags.StringVar(&f.project.Directory, "project-directory", "",
		"`DIRECTORY` for relative paths (default: that of the first Compose file)")
	flags.StringVarP(&f.namespace, "namespace", "n", "", "`NAMESPACE` of the project (default: the project's name)")
	for _, name := range []string{"ansi", "progress"} {
		flags.String(name, "", "accepted for compatibility with Docker Compose; the output is always plain")
		_ = flags.MarkHidden(name) // cannot fail: the flag exists
	}
	acceptFlags(c, "compatibility", "no-color")
	cmdline.Advise(c, map[string]string{
		"--parallel":      "Muster starts all services as soon as their dependencies allow: omit the flag",
		"--all-resources": "Muster creates only the resources that services use: omit the flag",
		"--dry-run":       "only up, create, down and rm have a dry run",
	})
}

func (f *composeFlags) add(c *cobra.Command) {
	f.addProject(c)
	f.access.Add(c)
}

// acceptFlags adds boolean flags of Docker Compose that ask for what Muster always does.
func acceptFlags(c *cobra.Command, names ...string) {
	for _, name := range names {
		c.Flags().Bool(name, false, "accepted for compatibility with Docker Compose")
		_ = c.Flags().MarkHidden(name) // cannot fail: the flag exists
	}
}

// load reads the project, and enables the services whatever their profiles.
func (f *composeFlags) load(c *cobra.Command, services []string) (*compose.File, error) {
	f.project.Stdin = cmdline.Stdin(c)
	f.project.Services = services
	p, err := project.Load(c.Context(), f.project)
	if err != nil {
		return nil, err
	}
	plan := func(o translate.Options) (*translate.Plan, error) { return translate.Translate(p, o) }
	return &compose.File{Project: p.Project, Translate: plan}, nil
}

// connect calls do with a client for a project.
func (f *composeFlags) connect(c *cobra.Command, name string, do func(context.Context, *compose.Client) error) error {
	access, api, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer api.Close()
	client := &compose.Client{
		API: api, Project: name, Namespace: f.namespace,
		Access:    access,
		LastLines: apply.TailLogs(access),
		Report:    report.To(report.Terminal{Out: c.OutOrStdout(), Err: c.ErrOrStderr()}),
		Local:     &workstation.Machine{Conflicts: conflictPolicy(c)},
	}
	if err := client.Locate(c.Context()); err != nil {
		return err
	}
	if err := floor.Check(c.Context(), api); err != nil {
		return err
	}
	return do(c.Context(), client)
}

// deployed is connect for the commands that need only the project's name. As in Docker Compose, they read no file if
// they get --project-name but no --file. The file that do receives may be nil.
func (f *composeFlags) deployed(c *cobra.Command, do func(context.Context, *compose.Client, *compose.File) error) error {
	name := cmp.Or(f.project.Name, os.Getenv(consts.ComposeProjectName))
	var file *compose.File
	if f.project.Name == "" || len(f.project.Files) > 0 {
		var err error
		file, err = f.load(c, nil)
		switch {
		case err == nil:
			name = file.Name
		case name == "":
			return errors.Join(err, fmt.Errorf("`%s --project-name NAME` works without the file", c.CommandPath()))
		case !errors.Is(err, project.ErrNotFound):
			c.PrintErrln("Warning: the Compose file is ignored:", err)
		}
	}
	return f.connect(c, name, func(ctx context.Context, client *compose.Client) error { return do(ctx, client, file) })
}

// ComposeArguments adapts Docker Compose's syntax to Cobra. It moves the flags before the verb to after it, where -f can
// mean --follow, and it ends the flags of exec and run at the service.
func ComposeArguments(root *cobra.Command, args []string) []string {
	up := find(root, "compose up")
	group := skipFlags(up, args, 0)
	if group >= len(args) || args[group] != "compose" {
		return args
	}
	verb := skipFlags(up, args, group+1)
	if verb >= len(args) {
		return args
	}
	global := slices.Concat(args[:group], args[group+1:verb])
	rest := args[verb+1:]
	for i, arg := range global {
		if path, ok := strings.CutPrefix(arg, "-f"); ok {
			global[i] = strings.TrimSuffix("--file="+strings.TrimPrefix(path, "="), "=")
		} else if name, ok := strings.CutPrefix(arg, "-p"); ok && args[verb] == "run" { // It would mean --publish.
			global[i] = strings.TrimSuffix("--project-name="+strings.TrimPrefix(name, "="), "=")
		} else if arg == "-v" { // After down, it would mean --volumes.
			global[i] = "--verbose"
		}
	}
	switch args[verb] {
	case "logs":
		rest = withTailFlag(rest)
	case "exec", "run":
		service := skipFlags(find(root, "compose "+args[verb]), rest, 0)
		if service < len(rest) && rest[service] != "--" {
			rest = slices.Insert(slices.Clone(rest), service, "--")
		}
	}
	return slices.Concat([]string{"compose", args[verb]}, global, rest)
}

// skipFlags returns the index of the first argument from start on that is neither one of c's flags nor its value.
func skipFlags(c *cobra.Command, args []string, start int) int {
	i := start
	for i < len(args) && isFlagArgument(args[i]) {
		if takesNextArgument(c, args[i]) {
			i++
		}
		i++
	}
	return i
}

func isFlagArgument(arg string) bool { return len(arg) > 1 && arg[0] == '-' && arg != "--" }

// takesNextArgument reports whether the next argument is the value of a long flag, or of the last of some short flags.
func takesNextArgument(c *cobra.Command, arg string) bool {
	needsValue := func(f *pflag.Flag) bool { return f != nil && f.NoOptDefVal == "" }
	if name, isLong := strings.CutPrefix(arg, "--"); isLong {
		return needsValue(c.Flags().Lookup(name)) || name == "parallel"
	}
	first := strings.IndexFunc(arg, func(r rune) bool {
		return r < utf8.RuneSelf && needsValue(c.Flags().ShorthandLookup(string(r)))
	})
	return first == len(arg)-1 && !strings.Contains(arg, "=")
}
