package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/apply/gatewayapi"
	"github.com/musterhq/muster/cmd/muster/internal/application/apply/snapshotapi"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

func newGatewayAPI() *cobra.Command {
	// Force, because kubectl or Helm may own the fields of an older release.
	bundle := crdBundle{yaml: gatewayapi.YAML, pending: gatewayapi.Pending, options: []sdk.WriteOption{sdk.Force()}}
	return bundle.command(&cobra.Command{
		Use:   "gateway-api",
		Short: "Install or upgrade the Gateway API CRDs",
		Long: `Install or upgrade the CRDs of Gateway API ` + gatewayapi.Release + `, standard channel, in one
transaction. The CRDs are built in, so nothing is downloaded. CRDs from a newer release
or from the experimental channel are left unchanged. The cluster then creates the
GatewayClass "muster" automatically.`,
		Example: `  muster ingress gateway-api

  # Save the CRDs with your manifests instead
  muster ingress gateway-api --print > gateway-api.yaml`,
	})
}

func snapshotCRDs() crdBundle { return crdBundle{yaml: snapshotapi.YAML, pending: snapshotapi.Pending} }

func newSnapshotAPI() *cobra.Command {
	return snapshotCRDs().command(&cobra.Command{
		Use:   "snapshot-api",
		Short: "Install the VolumeSnapshot CRDs",
		Long: `Install the CRDs VolumeSnapshot, VolumeSnapshotContent and VolumeSnapshotClass from
external-snapshotter ` + snapshotapi.Release + `, in one transaction. The CRDs are built in, so nothing is
downloaded. Existing CRDs are left unchanged. The cluster then creates the
VolumeSnapshotClass "local" automatically.

You need this command only for manifests with VolumeSnapshots, or for users who may not
create CRDs. Otherwise muster volume snapshot installs the CRDs when it first needs them.`,
		Example: `  muster volume snapshot-api

  # Save the CRDs with your manifests instead
  muster volume snapshot-api --print > snapshot-api.yaml`,
	})
}

// crdBundle is a set of CRDs that is built into the binary.
type crdBundle struct {
	yaml    func() (io.Reader, error)
	pending func(context.Context, *sdk.Client) (pending []manifest.Manifest, skipped []string, err error)
	options []sdk.WriteOption
}

// command makes c install or print the CRDs.
func (b crdBundle) command(c *cobra.Command) *cobra.Command {
	var access accessFlags
	var printOnly bool
	c.Long += "\n\nThe CRDs are by the Kubernetes Authors, under the Apache License, Version 2.0."
	c.Args = cmdline.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		if !printOnly {
			return b.install(c, &access)
		}
		text, err := b.yaml()
		if err == nil {
			_, err = io.Copy(c.OutOrStdout(), text)
		}
		return err
	}
	access.Add(c)
	c.Flags().BoolVar(&printOnly, "print", false, "print the CRDs instead of installing them")
	return c
}

func (b crdBundle) install(c *cobra.Command, access *accessFlags) error {
	_, client, err := access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	return b.installMissing(c, client, c.OutOrStdout())
}

func (b crdBundle) installMissing(c *cobra.Command, client *sdk.Client, out io.Writer) error {
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
	defer cancel()
	pending, skipped, err := b.pending(ctx, client)
	for _, line := range skipped {
		_, _ = fmt.Fprintln(out, line)
	}
	if err != nil || len(pending) == 0 {
		return err
	}
	return apply.Run(ctx, apply.Config{
		Client: client, Manager: "muster", Atomic: true, Wait: true, Options: b.options, Out: out, Err: c.ErrOrStderr(),
	}, pending)
}
