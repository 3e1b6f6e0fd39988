package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/version"
)

func newComposeImages() *cobra.Command {
	var f composeFlags
	var listing composeListing
	c := &cobra.Command{
		Use:   "images [SERVICE...]",
		Short: "List the images of a Compose project's containers",
		RunE: func(c *cobra.Command, services []string) error {
			return f.deployed(c, func(ctx context.Context, client *compose.Client, file *compose.File) error {
				images, err := client.Images(ctx, compose.Selection{File: file, Services: services})
				if err != nil {
					return err
				}
				for _, image := range images {
					id := strings.TrimPrefix(image.ID, "sha256:")
					listing.addRow(id, image.ContainerName, image.Repository, image.Tag, fmt.Sprintf("%.12s", id))
				}
				return listing.print(c, images)
			})
		},
	}
	listing.add(c, "digests of the images", "CONTAINER", "REPOSITORY", "TAG", "DIGEST")
	f.add(c)
	return c
}

func newComposePort() *cobra.Command {
	var f composeFlags
	var index int
	var protocol string
	c := &cobra.Command{
		Use:   "port SERVICE PORT",
		Short: "Print the address at which a Compose service publishes a port of its container",
		Args:  cmdline.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			return f.deployed(c, func(ctx context.Context, client *compose.Client, _ *compose.File) error {
				address, err := client.Port(ctx, args[0], index, args[1]+"/"+protocol)
				if err == nil {
					_, err = fmt.Fprintln(c.OutOrStdout(), address)
				}
				return err
			})
		},
	}
	c.Flags().StringVar(&protocol, "protocol", "tcp", "`PROTOCOL` of the port: tcp or udp")
	addIndexFlag(c, &index)
	f.add(c)
	return c
}

func newComposeVersion() *cobra.Command {
	var f composeFlags
	var format string
	var short bool
	c := &cobra.Command{
		Use:   "version",
		Short: "Print the version of this client",
		Args:  cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := cmdline.OneOf("format", format, "pretty", "json"); err != nil {
				return err
			}
			text := "Muster Compose version " + version.String()
			if short {
				text = strings.TrimPrefix(version.String(), "v")
			} else if format == "json" {
				text = fmt.Sprintf(`{"version":%q}`, version.String())
			}
			_, err := fmt.Fprintln(c.OutOrStdout(), text)
			return err
		},
	}
	c.Flags().StringVarP(&format, "format", "f", "pretty", "`FORMAT` of the output: pretty or json")
	c.Flags().BoolVar(&short, "short", false, "print only the version number")
	f.addProject(c)
	return c
}
