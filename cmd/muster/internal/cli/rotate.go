package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/follow"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/rotate"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/sdk"
)

func newRotate() *cobra.Command {
	c := withDefault(newRotateStatus, &cobra.Command{
		Use:   "rotate",
		Short: "Rotate the CA or another of the cluster's keys",
		Long: `Rotate a key without downtime. The CA, the gossip key and the signing key are rotated in
phases, one key at a time.

All machines first trust the new key alongside the old one, and then start using it.
Each phase ends when every machine has confirmed it. The cluster drives the rotation,
so it continues if you interrupt the command or if servers restart. The old CA or
signing key stays valid until you run ` + "`muster rotate finish`" + `.`,
		Example: `  # Rotate the CA: start, update every kubeconfig, then drop the old CA
  muster rotate ca
  muster rotate kubeconfig
  muster rotate finish

  # Continue without a machine that is offline
  muster rotate skip node/n7`,
	})
	for _, key := range rotate.Keys {
		c.AddCommand(newRotateKey(key))
	}
	c.AddCommand(newRotateEncryptionKey(), newRotateRecoveryKey(), newRotateFinish(), newRotateSkip(), newRotateKubeconfig())
	return c
}

func newRotateStatus() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the current rotation and the machines that it is waiting for",
		Long: `Show the current rotation and the machines that it is waiting for. For the encryption
and recovery keys, see ` + "`muster encryption status` and `muster backup status`.",
	}
	fetch := func(ctx context.Context, _ kubeconfig.Access, client *sdk.Client) (*rotationv1.StatusResponse, error) {
		return rotationStatus(ctx, rotationv1.NewRotationServiceClient(client.Conn()))
	}
	return showCommand(c, fetch, func(out io.Writer, s *rotationv1.StatusResponse) error {
		rotate.Describe(out, s)
		return nil
	})
}

// rotation connects and runs do against RotationService.
func (f *accessFlags) rotation(do func(rotationv1.RotationServiceClient, *sdk.Client) error) error {
	_, client, err := f.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	return do(rotationv1.NewRotationServiceClient(client.Conn()), client)
}

func rotationStatus(ctx context.Context, cluster rotationv1.RotationServiceClient) (*rotationv1.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	s, err := cluster.Status(ctx, &rotationv1.StatusRequest{})
	if err != nil {
		return nil, grpccall.Wrap("get rotation status", err)
	}
	return s, nil
}

const detachUsage = "return immediately while the rotation continues in the background"

func newRotateKey(key rotate.Key) *cobra.Command {
	var flags accessFlags
	request := &rotationv1.BeginRequest{Key: key.ID}
	var detach bool
	c := &cobra.Command{
		Use:   key.Command,
		Short: "Rotate " + key.What,
		Long:  key.Help + "\n\nIf this key is already being rotated, the command shows that rotation's progress.",
		Args:  cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.rotation(func(cluster rotationv1.RotationServiceClient, _ *sdk.Client) error {
				if err := beginRotation(c.Context(), cluster, key, request); err != nil {
					return err
				}
				return followRotation(c, cluster, key, detach)
			})
		},
	}
	flags.Add(c)
	c.Flags().StringSliceVar(&request.Skip, "skip", nil, "`MEMBER` not to wait for, such as node/NAME; see muster rotate skip --help")
	c.Flags().BoolVar(&detach, "detach", false, detachUsage)
	if key.ID == rotationv1.Key_KEY_SIGNING {
		addSigningFlags(c, request)
	}
	return c
}

func beginRotation(ctx context.Context, cluster rotationv1.RotationServiceClient, key rotate.Key, request *rotationv1.BeginRequest) error {
	s, err := rotationStatus(ctx, cluster)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	hasOptions := request.GetAlgorithm() != "" || request.DelaySeconds != nil
	switch {
	case hasOptions || s.GetKey() != key.ID:
		_, err = cluster.Begin(ctx, request)
	case len(request.GetSkip()) > 0:
		_, err = cluster.Skip(ctx, &rotationv1.SkipRequest{Members: request.GetSkip()})
	}
	if err != nil {
		return grpccall.Wrap("rotate "+key.Name, err)
	}
	return nil
}

func followRotation(c *cobra.Command, cluster rotationv1.RotationServiceClient, key rotate.Key, detach bool) error {
	if detach {
		_, err := fmt.Fprintln(c.OutOrStdout(), "The rotation continues in the background. Run `muster rotate status` to see its progress.")
		return err
	}
	return rotate.Follow(c.Context(), c.OutOrStdout(), key, func(ctx context.Context) (*rotationv1.StatusResponse, error) {
		return rotationStatus(ctx, cluster)
	})
}

func newRotateFinish() *cobra.Command {
	var flags accessFlags
	var confirm cmdline.ConfirmFlags
	var detach bool
	c := &cobra.Command{
		Use:   "finish",
		Short: "Finish a rotation by dropping the old CA or signing key",
		Long: `Drop the old CA or signing key. Any client that still depends on it is locked out, and
you cannot undo this. The command first lists what may be affected, and asks for
confirmation.`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.rotation(func(cluster rotationv1.RotationServiceClient, client *sdk.Client) error {
				s, err := rotationStatus(c.Context(), cluster)
				if err != nil {
					return err
				}
				if err := warnBeforeFinish(c.Context(), c.OutOrStdout(), client, s); err != nil {
					return err
				}
				if err := confirm.Ask(c); err != nil {
					return err
				}
				ctx, cancel := context.WithTimeout(c.Context(), grpccall.Timeout)
				defer cancel()
				if _, err := cluster.Finish(ctx, &rotationv1.FinishRequest{Key: s.GetKey()}); err != nil {
					return grpccall.Wrap("finish rotation", err)
				}
				return followRotation(c, cluster, rotate.KeyOf(s.GetKey()), detach)
			})
		},
	}
	flags.Add(c)
	confirm.Add(c)
	c.Flags().BoolVar(&detach, "detach", false, detachUsage)
	return c
}

func warnBeforeFinish(ctx context.Context, out io.Writer, client *sdk.Client, s *rotationv1.StatusResponse) error {
	if s.GetPhase() == rotationv1.Phase_PHASE_UNSPECIFIED {
		return errors.New("no rotation is in progress: see `muster rotate --help` to start one")
	}
	if s.GetPhase() != rotationv1.Phase_PHASE_READY && !s.GetFinishing() {
		return errors.New("the rotation is not ready to finish: `muster rotate status` shows what it is waiting for")
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	pods, err := sdk.List[*corev1.Pod](ctx, client, sdk.ListOptions{FieldSelector: "status.phase=Running"})
	if err != nil {
		return fmt.Errorf("list pods: %w", err)
	}
	rotate.Warn(out, s, pods.Items)
	return nil
}

func newRotateSkip() *cobra.Command {
	var flags accessFlags
	c := &cobra.Command{
		Use:   "skip MEMBER",
		Short: "Continue a rotation without an offline machine",
		Long: `Stop waiting for a member for the rest of this rotation. Use the name that
` + "`muster rotate status`" + ` shows. You can skip pending objects (kube-root-ca.crt, secrets)
in the same way.

A skipped member catches up automatically when it returns. However, if it returns
after you have finished a CA rotation, it must rejoin with a new token.`,
		Example: "  muster rotate skip node/n7",
		Args:    cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return flags.rotation(func(cluster rotationv1.RotationServiceClient, _ *sdk.Client) error {
				ctx, cancel := context.WithTimeout(c.Context(), grpccall.Timeout)
				defer cancel()
				if _, err := cluster.Skip(ctx, &rotationv1.SkipRequest{Members: args}); err != nil {
					return grpccall.Wrap("skip "+args[0], err)
				}
				_, err := fmt.Fprintf(c.OutOrStdout(), "The rotation continues without %s.\n", args[0])
				return err
			})
		},
	}
	flags.Add(c)
	return c
}

func newRotateKubeconfig() *cobra.Command {
	var flags accessFlags
	c := &cobra.Command{
		Use:   "kubeconfig",
		Short: "Update your kubeconfig with the new CA and a new client certificate",
		Long: `Update your kubeconfig during a CA rotation. Every kubeconfig user must run this before
` + "`muster rotate finish`" + `; it requires no permissions. A client certificate is exchanged
for one from the new CA, with the same user, groups and expiry. A token is unchanged.

Run the command again after the rotation has finished to remove the old CA from the
file. For an administrator's certificate, any command that uses the cluster does both.`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.rotation(func(cluster rotationv1.RotationServiceClient, _ *sdk.Client) error {
				ctx, cancel := context.WithTimeout(c.Context(), grpccall.Timeout)
				defer cancel()
				renewal, err := follow.Exchange(ctx, cluster)
				if err != nil {
					return grpccall.Wrap("update kubeconfig", err)
				}
				files, err := renewal.Apply(flags.Kubeconfig, flags.Context)
				if err != nil {
					return fmt.Errorf("update kubeconfig: %w", err)
				}
				reported := "The kubeconfig is up to date."
				if len(files) > 0 {
					reported = "Updated " + strings.Join(files, " and ") + "."
				}
				_, err = fmt.Fprintln(c.OutOrStdout(), reported)
				return err
			})
		},
	}
	flags.Add(c)
	return c
}
