package transfer

import (
	"context"
	"fmt"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/linux/filetree/archive"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// fileOverhead is how far an import may overestimate the space of one file.
const fileOverhead = 4 << 10

// withMargin returns what an import may count for the files of a full volume. It estimates their space, and a file
// system lays out the same files differently each time.
func withMargin(size int64) int64 { return max(size, size+size/16+1<<20) }

// capacity has the facts that decide how much an import may write.
type capacity struct {
	size int64
	// enforced is true if a project quota holds pods to the size.
	enforced bool
	// usage is that of the data that the import replaces.
	usage driver.Usage
	// ownExport is true if the archive claims to be an export of the same PVC.
	ownExport bool
}

// limit returns the space for the files, or 0 if only the disk limits it. That is the volume's size, unless the volume
// has held more. A false claim of an archive gains at most the margin over what a pod could write.
func (c capacity) limit() int64 {
	switch {
	case c.enforced && (c.ownExport || (withMargin(c.usage.Used) > c.size && c.usage.FilesUsed > 1)):
		return withMargin(c.size) // It does not depend on the usage, so that repeated imports cannot raise it.
	case c.enforced:
		return c.size
	case c.ownExport:
		return 0
	}
	return max(c.size, c.usage.Used+c.usage.FilesUsed*fileOverhead)
}

func claimOf(pv *corev1.PersistentVolume) string {
	return pv.Spec.ClaimRef.Namespace + "/" + pv.Spec.ClaimRef.Name
}

// extract unpacks an archive into dir, and rejects content that is too large for the volume or empty by mistake.
func (i importer) extract(ctx context.Context, pv *corev1.PersistentVolume, in io.Reader, dir string) (archive.Summary, error) {
	origin, in := archive.PeekOrigin(in)
	c := capacity{size: volumebinding.Size(pv.Spec.Capacity), enforced: i.cfg.Local.Enforced() == nil, ownExport: origin == claimOf(pv)}
	usage, err := i.cfg.Local.Measure(ctx, driver.Volume{Handle: pv.Spec.CSI.VolumeHandle}, "")
	exists := err == nil // A volume has no directory before its first use.
	if exists {
		c.usage = usage
	}
	summary, err := archive.Unpack(ctx, in, dir, archive.Options{
		Level: archive.Level(i.volume.GetPodSecurity()), StripComponents: int(i.start.GetStripComponents()),
		Limit: c.limit(), AnyLength: c.ownExport,
	})
	if err != nil || summary.Files > 0 || origin != "" {
		return summary, err
	}
	// An export into a directory has no origin.
	if hasData, err := i.cfg.Local.HasData(pv.Spec.CSI.VolumeHandle); err == nil && exists && !hasData {
		return summary, nil
	}
	return summary, status.Error(codes.InvalidArgument, "the source has no files to import")
}

// warnOfExcess returns a warning if the imported files take more space than the PVC requests.
func warnOfExcess(summary archive.Summary, size int64) []string {
	if summary.Space <= size {
		return nil
	}
	return []string{fmt.Sprintf("the files take more than the volume's size of %s: expand the PVC", volumebinding.Bytes(size))}
}
