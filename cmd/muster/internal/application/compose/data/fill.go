package data

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/filesync"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumetransfer"
	"github.com/musterhq/muster/internal/text/bytesize"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
)

const (
	blockSize = 4096
	gibibyte  = 1 << 30
)

// fill is the first data of a PVC: a local file or directory, or a tool's volume.
type fill struct {
	// name is the short form of path.
	path, name string
	tool       builder.Tool
	volume     string
	copied     bool
	// committed is true if path is in a checkout. Its files then belong to user.
	committed bool
	user      string
	// list describes the local files before the copy. It is nil if the PVC does not get later changes.
	list *filesync.Directory
	// measure sets the summary.
	sourceSummary
}

func (p *Planner) newFill(v translate.Volume) *fill {
	return &fill{path: v.Upload, name: p.shortPath(v.Upload), committed: p.Local == nil, user: p.File.Services[v.Services[0]].User}
}

func (f *fill) String() string {
	if f.tool != "" {
		return fmt.Sprintf("the %s volume %s", f.tool, f.volume)
	}
	return f.name
}

// measure reads the sizes, because an import must fit into its PVC.
func (f *fill) measure(ctx context.Context) (err error) {
	if f.tool == "" {
		f.sourceSummary, err = summarizePath(ctx, f.path, f.committed)
		return err
	}
	return f.pipe(ctx, func(archive io.Reader) error {
		entries := tar.NewReader(archive)
		for {
			header, err := entries.Next()
			if err != nil {
				return txn.Ignore(err, func(err error) bool { return errors.Is(err, io.EOF) })
			}
			if header.ModTime.After(f.modified) {
				f.modified = header.ModTime
			}
			if strings.Trim(header.Name, "./") != "" {
				f.count(header.Size)
			}
		}
	})
}

// claimSize returns the planned size, or more if that would leave the data too little free space.
func (f *fill) claimSize(planned int64) int64 {
	if needed := f.bytes + f.bytes/4; needed > planned {
		return (needed/gibibyte + 1) * gibibyte
	}
	return planned
}

// pipe passes a volume or a single file to read, as a tar archive.
func (f *fill) pipe(ctx context.Context, read func(io.Reader) error) error {
	from, to := io.Pipe()
	written := make(chan struct{})
	go func() {
		var err error
		if f.tool != "" {
			err = f.tool.ReadVolume(ctx, f.volume, to)
		} else if f.committed {
			err = packCommitted(f.path, f.user, to)
		} else {
			err = packFile(f.path, to)
		}
		_ = to.CloseWithError(err)
		close(written)
	}()
	err := read(from)
	if err == nil {
		_, err = io.Copy(io.Discard, from) // The end has the tool's exit status.
	}
	_ = from.Close()
	<-written
	return err
}

func packFile(path string, to io.Writer) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if recoverykey.IsFile(path, info) {
		return &recoverykey.Error{Path: path}
	}
	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return err
	}
	archive := tar.NewWriter(to)
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	if _, err := io.Copy(archive, file); err != nil {
		return err
	}
	return archive.Close()
}

// copy fills a PVC on a node, or on any node if that is "", and returns the node. It never overwrites data.
func (p *Planner) copy(ctx context.Context, f *fill, claim, node string) (string, error) {
	start := &transferv1.ImportStart{Namespace: p.Namespace, Claim: claim, Node: node}
	start.Size = resource.NewQuantity(f.claimSize(gibibyte), resource.BinarySI).String() // Only an external PVC can be missing.
	progress, stop := volumetransfer.StartProgress(p.Report.Log(), false)
	defer stop()
	var result volumetransfer.Result
	send := func(path string, archive io.Reader) error {
		source, err := volumetransfer.OpenSource(path, archive, progress)
		if err != nil {
			return err
		}
		defer source.Close()
		result, err = volumetransfer.Import(ctx, transferv1.NewTransferServiceClient(p.API.Conn()), start, source, progress)
		return err
	}
	var err error
	if f.isDirectory && !f.committed {
		err = send(f.path, nil)
	} else {
		err = f.pipe(ctx, func(archive io.Reader) error { return send(volumetransfer.Standard, archive) })
	}
	f.copied = true
	if errors.Is(err, volumetransfer.ErrHasData) { // An import is atomic, so an earlier one has succeeded.
		if f.tool == "" && !f.committed && f.differsFrom(update.ClaimIn(p.Before, claim)) && !p.IgnoreLocalChanges {
			return "", p.outdatedCopy(f, claim)
		}
		f.list = nil
		p.Report.Progress("volume "+claim, "already has its data")
		return node, nil
	}
	if err != nil {
		return "", err
	}
	if f.tool == builder.Podman {
		p.Report.Warnf("volume %s: its top directory belongs to root and has mode 0777, because Podman exports only the contents", claim)
	}
	for _, warning := range result.Warnings {
		p.Report.Warnf("volume %s: %s", claim, warning)
	}
	p.Report.Progress("volume "+claim, fmt.Sprintf("copied %s from %s", bytesize.Format(result.Bytes), f))
	return result.Node, nil
}
