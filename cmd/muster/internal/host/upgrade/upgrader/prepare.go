package upgrader

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/internal/linux/durable"
)

const unitName = "muster-upgrade.service"

//go:embed muster-upgrade.service
var unit []byte

// Prepare sets up a machine as the package would: it creates the layout and installs program as the upgrader
// service. It neither changes nor restarts the version in use.
func Prepare(ctx context.Context, l layout.Layout, program string, out io.Writer) error {
	if _, err := os.Stat(filepath.Join(l.Root, "run/systemd/system")); err != nil {
		return errors.New("this machine does not run systemd: replace the binary or image manually, servers first and one at a time")
	}
	_, _ = fmt.Fprintln(out, "Copying the binaries to", l.Dir())
	current, err := l.Current()
	if err != nil {
		if current, err = adopt(ctx, l, l.Link()); err != nil {
			return fmt.Errorf("%w: copy the binary in use to %s, and make its service run that path", err, l.Link())
		}
		if err := l.Use(current); err != nil {
			return err
		}
	}
	own, err := adopt(ctx, l, program)
	if err != nil {
		return err
	}
	if err := l.SetUpgrader(own); err != nil {
		return err
	}
	if err := durable.ReplaceFile(filepath.Join(l.Root, "usr/lib/systemd/system", unitName), unit, 0o644); err != nil {
		return err
	}
	for _, args := range [][]string{{"daemon-reload"}, {"enable", unitName}, {"restart", unitName}} {
		if _, err := output(ctx, "systemctl", args...); err != nil {
			return err
		}
	}
	services, err := systemd{l}.services(ctx)
	if err == nil && len(services) == 0 {
		err = fmt.Errorf("the upgrader is running, but no systemd service runs %s: make Muster's unit run that path, and restart it", l.Link())
	}
	if err == nil {
		_, err = fmt.Fprintf(out, "This machine runs version %s as %v, and has %s. Once all machines are prepared: muster upgrade %[3]s\n", current, services, own)
	}
	return err
}

// adopt copies a binary into the layout, and returns its version.
func adopt(ctx context.Context, l layout.Layout, program string) (string, error) {
	reported, err := versionOf(ctx, program)
	if err != nil {
		return "", err
	}
	version, err := order.ParseVersion(reported)
	if err != nil {
		return "", err
	}
	digest, err := layout.Digest(program)
	if err != nil {
		return "", err
	}
	if there, err := layout.Digest(l.Binary(version)); err == nil {
		if there != digest {
			return "", fmt.Errorf("%s has the same version as %s, but different content", l.Binary(version), program)
		}
		return version, nil
	}
	content, err := os.Open(program)
	if err != nil {
		return "", err
	}
	defer content.Close()
	return version, l.Install(version, content, digest)
}
