package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podcopy"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
)

// composeCpFlags are the flags of `muster compose cp`.
type composeCpFlags struct {
	composeFlags
	copier podcopy.Copier
	index  int
	all    bool
}

func newComposeCp() *cobra.Command {
	var f composeCpFlags
	c := &cobra.Command{
		Use:   "cp SOURCE DESTINATION",
		Short: "Copy files to or from the containers of a Compose service",
		Long: `Copy a file or a directory to all running replicas of a service, or from its first replica.
One argument is SERVICE:PATH. The other is a local path, or - for a tar archive.

If the destination is a directory, the source is copied into it. A source that ends
with /. stands for the directory's contents.

The copy runs as root if you may create pods in the namespace and Pod Security admits
root there. Otherwise it has the permissions of the container's user. As in Docker, files
that you copy into a container keep their local UIDs and GIDs, unless you set --archive.

Files outside of volumes last only until the pod is replaced. If the service is not
running, PATH must be in a writable volume.`,
		Example: `  muster compose cp db:/tmp/shop.sql .
  muster compose cp ./uploads/. web:/srv/uploads`,
		Args: cmdline.ExactArgs(2),
		RunE: f.run,
	}
	c.Flags().BoolVarP(&f.copier.KeepOwners, "archive", "a", false,
		"give files that go into a container to its user, unless that is root; keep the UIDs and GIDs of other files")
	c.Flags().BoolVarP(&f.copier.FollowLink, "follow-link", "L", false, "copy the target of a source that is a symlink")
	c.Flags().BoolVar(&f.all, "all", false, "include the service's one-off containers")
	addIndexFlag(c, &f.index)
	f.add(c)
	return c
}

// splitServicePath returns no service for a local path, which can have a colon if it is absolute or begins with a dot.
func splitServicePath(arg string) (service, path string) {
	service, path, found := strings.Cut(arg, ":")
	if !found || filepath.IsAbs(arg) || strings.HasPrefix(arg, ".") {
		return "", arg
	}
	return service, path
}

func (f *composeCpFlags) run(c *cobra.Command, args []string) error {
	from, source := splitServicePath(args[0])
	to, destination := splitServicePath(args[1])
	if (from == "") == (to == "") || source == "" || destination == "" {
		return cmdline.UsageError(errors.New("one argument must be SERVICE:PATH, and the other a local path"))
	}
	f.copier.In = c.InOrStdin()
	f.copier.Out = c.OutOrStdout()
	f.copier.Warn = func(text string) { c.Root().PrintErrln("warning: " + text) }
	target := compose.CopyTarget{Service: to, Path: destination, Index: f.index, OneOffs: f.all}
	if from != "" {
		target.Service = from
		target.Path = source
	}
	return f.deployed(c, func(ctx context.Context, client *compose.Client, _ *compose.File) error {
		return client.Copy(ctx, target, func(containers []podexec.Container) error {
			if from != "" {
				f.copier.Run = containers[0].Run
				return f.copier.Download(ctx, source, destination)
			}
			if source == podcopy.Stream && len(containers) > 1 {
				return errors.New("standard input can go to only one replica: choose it with --index")
			}
			for _, container := range containers {
				f.copier.Run = container.Run
				if err := f.copier.Upload(ctx, source, destination); err != nil {
					return fmt.Errorf("copy to %s: %w", container.Pod, err)
				}
			}
			return nil
		})
	})
}
