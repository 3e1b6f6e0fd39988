package upgradeclient

import (
	"context"
	"fmt"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/release"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
)

// programs are the binaries of an upgrade, one for each architecture.
type programs []*release.Program

func (all programs) close() {
	for _, p := range all {
		_ = p.Close() // The file was only read.
	}
}

// readPrograms adds the binaries in sources to an order, and their version if the order has none. The caller closes
// the result, also after an error.
func (u *Client) readPrograms(ctx context.Context, o *order.Order, sources []release.Source, machines []upgradestatus.Machine) (all programs, err error) {
	files, err := findFiles(ctx, sources, architecturesOf(machines))
	if err != nil {
		return nil, err
	}
	readsVersion := o.Version == ""
	for _, file := range files {
		u.printf("Reading %s", file.Location)
		p, err := release.Open(ctx, file.Location, file.Checksum)
		if err != nil {
			return all, fmt.Errorf("%s: %w", file.Location, err)
		}
		all = append(all, p)
		if _, twice := o.Binaries[p.Arch]; twice {
			return all, fmt.Errorf("%s: more than one binary for %s", file.Location, p.Arch)
		}
		o.Binaries[p.Arch] = p.Binary
		if !readsVersion {
			continue
		}
		if err := takeVersion(o, p); err != nil {
			return all, fmt.Errorf("%s: %w", file.Location, err)
		}
		u.printf("Found version %s for %s", o.Version, p.Arch)
	}
	return all, nil
}

func findFiles(ctx context.Context, sources []release.Source, architectures []string) (files []release.Source, err error) {
	for _, source := range sources {
		found, err := release.Find(ctx, source, architectures)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", source.Location, err)
		}
		files = append(files, found...)
	}
	return files, nil
}

// takeVersion sets an order's version to that of a binary. All binaries must have the same version.
func takeVersion(o *order.Order, p *release.Program) error {
	stated, err := p.Version()
	if err != nil {
		return err
	}
	version, err := order.ParseVersion(stated)
	if err != nil {
		return err
	}
	if o.Version != "" && o.Version != version {
		return fmt.Errorf("the binary is version %s, but the previous file has %s: list the files of one release", version, o.Version)
	}
	o.Version = version
	return nil
}

// architecturesOf returns the machines' architectures, or all if no machine has reported its own.
func architecturesOf(machines []upgradestatus.Machine) (architectures []string) {
	for _, m := range machines {
		if m.Report.Arch != "" && !slices.Contains(architectures, m.Report.Arch) {
			architectures = append(architectures, m.Report.Arch)
		}
	}
	if len(architectures) == 0 {
		return []string{"amd64", "arm64"}
	}
	return architectures
}
