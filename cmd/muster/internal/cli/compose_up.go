package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/conflict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/text/shell"
)

func addTranslationFlags(c *cobra.Command, domains, skip *[]string, node *string) {
	c.Flags().StringArrayVar(domains, "domain", nil,
		"serve a service over HTTPS through the ingress, as `SERVICE[:PORT]=HOST` (repeatable)")
	c.Flags().StringSliceVar(skip, "skip", nil,
		"`SERVICE` to omit, SERVICE:PATH to omit only its mount of the Docker socket, "+
			"a Traefik middleware such as NAME@file, or entrypoints@traefik for the entry points of a Traefik outside the project (repeatable)")
	c.Flags().StringVar(node, "node", "", "`NAME` of the node that has the absolute paths that services mount")
}

// composeUpFlags are the flags of `muster compose up`.
type composeUpFlags struct {
	composeFlags
	compose.UpOptions
	attach      attachFlags
	detach      bool
	waitSeconds uint
	scale       []string
	pull        string
}

func newComposeUp() *cobra.Command {
	var f composeUpFlags
	c := &cobra.Command{
		Use:   "up [SERVICE...]",
		Short: "Create or update a Compose project's services",
		Long: `Create or update the services of a Compose project, and print their URLs. The whole project
is checked first. Each service then starts as soon as its depends_on conditions hold.

The command waits until the services are healthy, running or completed, and fails with
the cause and the last log lines. The services keep running when it ends. As in Docker
Compose, unchanged services are not restarted, services that are stopped or have exited
run again, and an image is built only if it is missing or with --build.

With --exit-code-from, or a flag about attaching, aborting or logs, the command stays
attached: it prints the logs until the services exit, and Ctrl-C stops the services.

The project remembers --domain, --node and --skip, also after down. A new --domain replaces
the hostnames of its service, and --domain none removes all. Naming a skipped service
deploys it again, and --skip none ends all skips.

Each warning about the project's files is printed once. --dry-run prints all of them.`,
		Example: `  muster compose up

  # Rebuild and update one service
  muster compose up --build --no-deps web

  # Run tests against their dependencies, and return their result
  muster compose up --exit-code-from tests

  # Move a project from Docker, with its data, and serve it over HTTPS
  docker compose stop
  muster compose up --docker-volumes import --domain web:8080=shop.example.com`,
		RunE: f.run,
	}
	flags := c.Flags()
	flags.BoolVarP(&f.detach, "detach", "d", false, "return when the services have started, without waiting until they are healthy")
	flags.BoolVar(&f.Wait, "wait", false, "wait until the services are healthy, running or completed, even with --detach")
	flags.UintVar(&f.waitSeconds, "wait-timeout", 0, "`SECONDS` to wait for the services; 0 disables the limit")
	flags.BoolVar(&f.NoStart, "no-start", false, "create the services and their volumes without starting them")
	addStopTimeout(c, "`SECONDS` after which the containers that the command stops are killed, if less than their stop_grace_period")
	f.attach.add(flags)
	acceptFlags(c, "menu")
	f.addCreateFlags(c)
	return c
}

func newComposeCreate() *cobra.Command {
	f := composeUpFlags{UpOptions: compose.UpOptions{NoStart: true}}
	c := &cobra.Command{
		Use:   "create [SERVICE...]",
		Short: "Create a Compose project's services without starting them",
		Long: `Create the services of a Compose project, with their images and volumes, and leave them
stopped until start or up. Unlike in Docker, a service that is running is not replaced.`,
		RunE: f.run,
	}
	f.addCreateFlags(c)
	return c
}

// addCreateFlags adds the flags that up and create share.
func (f *composeUpFlags) addCreateFlags(c *cobra.Command) {
	flags := c.Flags()
	flags.BoolVar(&f.Build, "build", false, "build the images even if they exist")
	flags.BoolVar(&f.NoBuild, "no-build", false, "do not build images, even if they are missing")
	flags.BoolVar(&f.QuietBuild, "quiet-build", false, "print the output of a build only if it fails")
	flags.StringVar((*string)(&f.Builder), "builder", "",
		"`PROGRAM` that builds images: docker, podman or buildah (default: the first that is installed)")
	flags.StringVar(&f.pull, "pull", "policy", "`POLICY` for images: always, missing, never, or policy for each service's pull_policy")
	flags.BoolVar(&f.NoDeps, "no-deps", false, "do not start or update the dependencies of the named services")
	flags.BoolVar(&f.ForceRecreate, "force-recreate", false, "replace the services' pods even if nothing has changed")
	flags.BoolVar(&f.AlwaysRecreateDeps, "always-recreate-deps", false, "replace the pods of the named services' dependencies")
	flags.BoolVar(&f.NoRecreate, "no-recreate", false, "do not update the workloads that exist")
	flags.StringArrayVar(&f.scale, "scale", nil, "replicas of a service, as `SERVICE=NUMBER` (repeatable)")
	flags.BoolVar(&f.DryRun, "dry-run", false, "check the project and print the differences, without building or changing anything")
	flags.StringVar(&f.DockerVolumes, "docker-volumes", "",
		"`ACTION` for a new volume whose name also exists in Docker or Podman: "+
			"import copies its data, and ignore starts empty (default: stop)")
	flags.StringVar(&f.Directories, "directories", "",
		"`MODE` for relative paths: copy sends them to the cluster, and in-place mounts them from this machine, "+
			"which must be a node (default: the project's last mode, or copy)")
	flags.BoolVarP(&f.RenewAnonymous, "renew-anon-volumes", "V", false,
		"replace the services' pods and anonymous volumes; the old data goes to the trash")
	addConflictFlags(c)
	addRemoveOrphans(c, &f.RemoveOrphans)
	addTranslationFlags(c, &f.Domains, &f.Skip, &f.Node)
	f.add(c)
	acceptFlags(c, "quiet-pull")
	flags.BoolP("yes", "y", false, "accepted for compatibility with Docker Compose")
	_ = flags.MarkHidden("yes") // cannot fail: the flag exists
	cmdline.Advise(c, map[string]string{
		"-w --watch": "Muster does not synchronize files: run `muster compose up --build` after a change",
	})
}

func addRemoveOrphans(c *cobra.Command, to *bool) {
	c.Flags().BoolVar(to, "remove-orphans", false,
		"remove the services that are no longer in the Compose file (default: $COMPOSE_REMOVE_ORPHANS)")
}

// removesOrphans combines --remove-orphans with its variable, which may be in an env file.
func removesOrphans(c *cobra.Command, file *compose.File) bool {
	if file == nil || c.Flags().Changed("remove-orphans") {
		return cmdline.IsSet(c, "remove-orphans")
	}
	on, _ := strconv.ParseBool(cmdline.Boolean(file.Environment["COMPOSE_REMOVE_ORPHANS"]))
	return on
}

func (f *composeUpFlags) validate() error {
	switch {
	case f.NoRecreate && f.RenewAnonymous:
		return cmdline.UsageError(errors.New("--no-recreate cannot be combined with --renew-anon-volumes"))
	case f.Build && f.NoBuild:
		return cmdline.UsageError(errors.New("--build cannot be combined with --no-build"))
	case f.NoRecreate && (f.ForceRecreate || f.AlwaysRecreateDeps):
		return cmdline.UsageError(errors.New("--no-recreate cannot be combined with --force-recreate or --always-recreate-deps"))
	}
	return cmp.Or(
		cmdline.OneOf("pull", f.pull, "always", "missing", "never", "policy"),
		cmdline.OneOf("builder", cmp.Or(string(f.Builder), "docker"), "docker", "podman", "buildah"),
		cmdline.OneOf("directories", cmp.Or(f.Directories, data.CopyDirectories), data.CopyDirectories, data.InPlaceDirectories),
		cmdline.OneOf("docker-volumes", cmp.Or(f.DockerVolumes, data.ImportVolumes), data.ImportVolumes, data.IgnoreVolumes))
}

func (f *composeUpFlags) run(c *cobra.Command, services []string) error {
	if err := f.validate(); err != nil {
		return err
	}
	attach, err := f.attach.options(f.detach || f.Wait)
	if err != nil {
		return cmdline.UsageError(err)
	}
	file, err := f.load(c, services)
	if err != nil {
		return err
	}
	if err := f.complete(c, file, services); err != nil {
		return err
	}
	f.Services = services
	f.Attach = attach
	if attach != nil {
		attach.Out = c.OutOrStdout()
	}
	f.Wait = f.Wait || (!f.detach && attach == nil)
	f.WaitTimeout = time.Duration(f.waitSeconds) * time.Second
	f.ForceRecreate = f.ForceRecreate || f.RenewAnonymous
	return f.connect(c, file.Name, func(ctx context.Context, client *compose.Client) error {
		client.Grace = stopTimeout(c)
		_, err := client.Up(ctx, *file, f.UpOptions)
		return err
	})
}

// complete sets the options that up and run derive from their flags.
func (f *composeUpFlags) complete(c *cobra.Command, file *compose.File, args []string) error {
	f.Command = commandLine(c, args)
	f.IgnoreLocalChanges = cmdline.IsSet(c, conflict.KeepFlag)
	f.RemoveOrphans = removesOrphans(c, file)
	f.IgnoreOrphans, _ = strconv.ParseBool(cmdline.Boolean(file.Environment["COMPOSE_IGNORE_ORPHANS"]))
	f.Pull = f.pull == "always"
	f.QuietBuild = f.QuietBuild || cmdline.IsSet(c, cmdline.QuietFlag)
	f.access.KeepServer = f.DockerVolumes == data.ImportVolumes
	return f.overrideServices(file)
}

// overrideServices applies --scale and --pull to the services of a file.
func (f *composeUpFlags) overrideServices(file *compose.File) error {
	for _, entry := range f.scale {
		name, number, _ := strings.Cut(entry, "=")
		replicas, err := strconv.ParseUint(number, 10, 31)
		service, exists := file.Services[name]
		if err != nil || !exists {
			return cmdline.UsageError(fmt.Errorf("--scale %s: use SERVICE=NUMBER, with one of %s",
				entry, strings.Join(file.ServiceNames(), ", ")))
		}
		service.SetScale(int(replicas))
		file.Services[name] = service
	}
	for name, service := range file.Services {
		if f.pull == "missing" || f.pull == "never" {
			service.PullPolicy = f.pull
			file.Services[name] = service
		}
	}
	return nil
}

// commandLine returns a command as the user could type it again.
func commandLine(c *cobra.Command, args []string) string {
	var words []string
	c.Flags().Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			words = append(words, strings.TrimSuffix("--"+f.Name+"="+value, "="+f.NoOptDefVal))
		}
	})
	line := c.CommandPath()
	for _, word := range append(words, args...) {
		line += " " + shell.Quote(word)
	}
	return line
}
