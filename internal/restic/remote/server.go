// Package remote runs backups and restores on a node, whose storage operations a server performs. Backup and
// Restore are the server's half, and Session is the node's.
package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/restic"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

var (
	// ErrHasData means that a volume was not restored because it already has data.
	ErrHasData = errors.New("the volume already has data")
	// ErrNoData means that a volume was not backed up because it has no directory on its node.
	ErrNoData = errors.New("the volume has no data on its node")
	// ErrTooBusy means that the pods would have to be paused for too long.
	ErrTooBusy = errors.New("the volume changes too fast to be captured")
)

// unpausedTag marks a snapshot that does not show one instant.
const unpausedTag = "unpaused"

// Volume is a local volume or a host path, and its repository.
type Volume struct {
	Handle string
	// HostPath is empty for a local volume.
	HostPath   string
	Repository *restic.Repository
	// Snapshot is the snapshot to restore. For a backup it is the parent, and may be zero or missing.
	Snapshot restic.ID
	// Subdirectory, if set, is the only part of the snapshot that is restored to HostPath.
	Subdirectory string
	// Hostname and Tags are recorded in a new snapshot.
	Hostname string
	Tags     []string
	// Barrier, if set, aligns the capture with those of other nodes. It is the same for all volumes of a backup.
	Barrier string
	// AllowThin permits a thin capture, and SkipPause has the node read the volumes while their pods run. Both need
	// level.DefaultProtection, and are the same for all volumes of a backup.
	AllowThin, SkipPause bool
}

func (v Volume) message(tree restic.ID) *volumev1.TransferVolume {
	return &volumev1.TransferVolume{Handle: v.Handle, HostPath: v.HostPath, Key: v.Repository.MasterKey(), Tree: tree[:]}
}

// Result is the outcome of one volume's backup.
type Result struct {
	Snapshot restic.Snapshot
	Total    restic.Progress
	// Unpaused is true if the files changed while they were read, which only SkipPause permits.
	Unpaused bool
	Err      error
}

// Backup backs up a group of volumes through the connection to their agent, and returns a result for each. A
// volume that fails does not stop the others. If progress is not nil, it is called every second.
func Backup(ctx context.Context, conn grpc.ClientConnInterface, volumes []Volume, progress func(handle string, p restic.Progress)) []Result {
	b := groupBackup{conn: conn, volumes: volumes, results: make([]Result, len(volumes)), progress: progress}
	b.lockFrom(ctx, 0)
	return b.results
}

type groupBackup struct {
	conn     grpc.ClientConnInterface
	volumes  []Volume
	results  []Result
	progress func(string, restic.Progress)
}

// lockFrom locks the repositories from position i on, and then runs the backup.
func (b *groupBackup) lockFrom(ctx context.Context, i int) {
	if i == len(b.volumes) {
		b.run(ctx)
		return
	}
	err := b.volumes[i].Repository.Shared(ctx, func(ctx context.Context) error {
		b.lockFrom(ctx, i+1)
		return nil
	})
	if err != nil {
		b.results[i].Err = err
		b.lockFrom(ctx, i+1)
	}
}

func (b *groupBackup) run(ctx context.Context) {
	request, start := new(volumev1.TransferBackup), time.Now().UTC()
	var transfers []*transfer
	for i, v := range b.volumes {
		result := &b.results[i]
		var parent restic.Snapshot
		if result.Err == nil {
			parent, result.Err = v.Repository.Parent(ctx, v.Snapshot)
		}
		if result.Err != nil {
			continue
		}
		request.Barrier = v.Barrier
		request.AllowThin = v.AllowThin
		request.SkipPause = v.SkipPause
		request.Volumes = append(request.Volumes, v.message(parent.Tree))
		transfers = append(transfers, &transfer{
			backend: v.Repository.Backend(), writable: true,
			progress: func(p restic.Progress) {
				result.Total = p
				if b.progress != nil {
					b.progress(v.Handle, p)
				}
			},
			finish: func(tree restic.ID, unpaused bool, err error) {
				if err != nil {
					result.Err = attribute(err, b.volumes)
					return
				}
				snapshot := restic.Snapshot{Time: start, Parent: parent.ID, Tree: tree, Hostname: v.Hostname, Tags: v.Tags}
				if unpaused {
					snapshot.Tags = append(slices.Clone(v.Tags), unpausedTag)
				}
				result.Unpaused = unpaused
				result.Snapshot, result.Err = v.Repository.SaveSnapshot(ctx, snapshot)
			},
		})
	}
	if len(transfers) > 0 {
		serve(ctx, b.conn, &volumev1.TransferRequest{Message: &volumev1.TransferRequest_Backup{Backup: request}}, transfers)
	}
}

// Restore creates a volume with a capacity of size bytes through the connection to its agent. It returns nil once
// the volume is complete and durable. If progress is not nil, it is called every second.
func Restore(ctx context.Context, conn grpc.ClientConnInterface, volume Volume, size int64, progress func(restic.Progress)) error {
	if progress == nil {
		progress = func(restic.Progress) {}
	}
	ctx, cancel := budget.WithTime(ctx, size)
	defer cancel()
	err := volume.Repository.Reading(ctx, func(ctx context.Context) error {
		snapshot, err := volume.Repository.Snapshot(ctx, volume.Snapshot)
		if err != nil {
			return err
		}
		request := &volumev1.TransferRestore{Volume: volume.message(snapshot.Tree), Size: size, Subdirectory: volume.Subdirectory}
		serve(ctx, conn, &volumev1.TransferRequest{Message: &volumev1.TransferRequest_Restore{Restore: request}}, []*transfer{{
			backend: volume.Repository.Backend(), progress: progress, finish: func(_ restic.ID, _ bool, result error) { err = result },
		}})
		return err
	})
	return budget.Explain(ctx, err)
}

// HasData reports whether a volume has data on the agent's node. It needs no access to the backup destination.
func HasData(ctx context.Context, conn grpc.ClientConnInterface, handle string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, silenceLimit)
	defer cancel()
	response, err := volumev1.NewNodeBackupServiceClient(conn).HasData(ctx, &volumev1.HasDataRequest{Handle: handle})
	if err != nil {
		return false, streamError(err)
	}
	return response.GetHasData(), nil
}

// InspectHostPath reports whether a path exists on the agent's node, and whether it has data.
func InspectHostPath(ctx context.Context, conn grpc.ClientConnInterface, path string) (exists, hasData bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, silenceLimit)
	defer cancel()
	response, err := volumev1.NewNodeBackupServiceClient(conn).HasData(ctx, &volumev1.HasDataRequest{HostPath: path})
	if err != nil {
		return false, false, streamError(err)
	}
	return response.GetExists(), response.GetHasData(), nil
}

// EvaluateHostPath reports whether a backup of a path on the agent's node is likely to succeed.
func EvaluateHostPath(ctx context.Context, conn grpc.ClientConnInterface, path string) (*volumev1.EvaluateHostPathResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, silenceLimit)
	defer cancel()
	response, err := volumev1.NewNodeBackupServiceClient(conn).EvaluateHostPath(ctx, &volumev1.EvaluateHostPathRequest{Path: path})
	if status.Code(err) == codes.Unimplemented { // The agent of v0.6.0 lacks the call.
		return nil, errors.New("the node's agent is too old: upgrade the node")
	}
	if err != nil {
		return nil, streamError(err)
	}
	response.Obstacle = printable(response.GetObstacle())
	return response, nil
}

// streamError converts the status with which a call ended.
func streamError(err error) error {
	s := status.Convert(err)
	text := printable(s.Message())
	switch s.Code() {
	case codes.AlreadyExists:
		return ErrHasData
	case codes.DataLoss:
		return &describedError{text, damageOf(s)}
	case codes.Unavailable:
		// The CLI would report gRPC's wording as an unreachable server.
		if _, cause, ok := strings.Cut(text, "Error while dialing: "); ok {
			text = strings.TrimSuffix(cause, `"`)
		}
		return &describedError{"the connection to the node's agent failed: " + text, err}
	default:
		if fieldsOf(s)[keyBusy] != "" {
			err = errors.Join(ErrTooBusy, err)
		}
		return &describedError{text, err}
	}
}

// describedError replaces the text of an error.
type describedError struct {
	text  string
	cause error
}

func (e *describedError) Error() string { return e.text }
func (e *describedError) Unwrap() error { return e.cause }

// printable bounds an error text from a node, which may contain file names, and removes control characters.
func printable(text string) string {
	const half = 400
	if len(text) > 2*half {
		text = fmt.Sprintf("%s…%s", text[:half], text[len(text)-half:])
	}
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
}
