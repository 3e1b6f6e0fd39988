package autobackup

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// partSize is how much of a backup is sent at once, in bytes.
const partSize = 256 << 10

// inactive returns why backups are unavailable, or "".
func (s *Service) inactive() string {
	if s.target().storage == nil {
		return "backups are disabled on this server"
	}
	return ""
}

// active returns the current state, or an error if backups are unavailable.
func (s *Service) active(ctx context.Context) (state.View, error) {
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return view, status.Error(codes.Unavailable, err.Error())
	}
	if why := s.inactive(); why != "" {
		return view, status.Error(codes.FailedPrecondition, why)
	}
	return view, nil
}

// GetStatus implements BackupService. It works without a leader.
func (s *Service) GetStatus(ctx context.Context, r *backupv1.GetStatusRequest) (*backupv1.GetStatusResponse, error) {
	if r.GetCheck() {
		checking, cancel := context.WithTimeout(ctx, presenceTimeout)
		defer cancel()
		s.checkPresence(checking)
	}
	view := s.config.Replica.Store().View()
	out := &backupv1.GetStatusResponse{Inactive: s.inactive()}
	if keys := read[backup.RecoveryKeys](view, keysKey); keys.revision != 0 {
		out.KeyId = keys.value.Current().ID()
		out.KeyFetched = stamp(keys.value.Fetched)
	}
	_, out.VolumesInactive = s.volumePlaces(view)
	if r.GetVolumes() {
		out.Volumes = s.describeVolumes(view, persistentVolumesIn(view))
	}
	if r.GetHostPaths() {
		out.Volumes = append(out.Volumes, s.describeVolumes(view, inlineHostPathsIn(view))...)
	}
	if r.GetDestination() {
		out.Destination = withoutCredentials(s.target().Storage)
	}
	servers := s.currentServers(view)
	sharing := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(servers)) {
		place := servers[name].Place
		sharing[place] = append(sharing[place], name)
	}
	for _, name := range slices.Sorted(maps.Keys(sharing)) {
		// The shortest interval applies.
		first := slices.MinFunc(sharing[name], func(a, b string) int {
			return cmp.Compare(cmp.Or(servers[a].Every, math.MaxInt64), cmp.Or(servers[b].Every, math.MaxInt64))
		})
		p := s.describe(view, servers[first], time.Now())
		p.Servers = sharing[name]
		p.Problem = cmp.Or(p.GetProblem(), accessProblem(view, name, sharing[name]))
		out.Places = append(out.Places, p)
	}
	return out, nil
}

// describe returns the status of a server's destination.
func (s *Service) describe(view state.View, own server, now time.Time) *backupv1.Place {
	p := read[destination](view, destinationKey(own.Place)).value
	out := &backupv1.Place{
		Name:     own.Place,
		Location: own.Location,
		Every:    durationpb.New(own.Every),
		Keep:     uint32(own.Keep),
		Served:   p.Served,
		OwnDisk:  own.usesOwnDisk(),
	}
	if p.byAge(own) {
		out.ByAge = true
		out.Keep = maxByAge
	}
	held := read[lease](view, leaseKey).value
	if (p.Open || held.ForUpdate) && held.Place == own.Place {
		out.Running = held.Server
		out.Progress = held.Progress
	} else {
		_, at := p.next(own.Every, read[struct{}](view, requestKey).revision, "", now)
		out.Next = stamp(at)
	}
	if held.Server != "" { // A backup that waits for another server's volumes is not overdue.
		own.Every = 0
	}
	fallback, isProblem := s.fallback(view, own)
	out.Fallback = fallback
	out.Problem = cmp.Or(own.Unapplied, p.problem(own.Every, out.GetRunning() != "", now))
	if isProblem {
		out.Problem = cmp.Or(out.GetProblem(), fallback)
	}
	for _, f := range p.Files {
		if f.Missing {
			continue
		}
		out.Files = append(out.Files, &backupv1.File{
			Name:          f.Name,
			Taken:         stamp(f.Taken),
			Size:          f.Size,
			Tried:         stamp(f.Tried),
			TrialError:    f.TrialError,
			Volumes:       f.Volumes,
			VolumesSize:   f.VolumesSize,
			VolumesFailed: max(f.VolumesFailed, f.VolumesLost),
		})
	}
	return out
}

func stamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// RequestBackup implements BackupService.
func (s *Service) RequestBackup(ctx context.Context, _ *backupv1.RequestBackupRequest) (*backupv1.RequestBackupResponse, error) {
	view, err := s.active(ctx)
	if err != nil {
		return nil, err
	}
	places, _ := s.volumePlaces(view)
	wait := attemptTimeout + time.Duration(max(0, len(places)-1))*minVolumesTimeout // The destinations take turns.
	// An unchanged value would get no new revision.
	put := record[map[string]string]{key: requestKey, value: map[string]string{"id": rand.Text()}}.put()
	put.Precondition = storev1.Precondition_PRECONDITION_UNSPECIFIED
	put.ExpiresUnix = time.Now().Add(wait).Unix() // Until then, new destinations serve it too.
	revisions, err := s.apply(ctx, put)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	s.logger.Info("backup requested", "caller", caller(ctx))
	return &backupv1.RequestBackupResponse{Request: revisions[0]}, nil
}

// Save implements BackupService.
func (s *Service) Save(_ *backupv1.SaveRequest, stream grpc.ServerStreamingServer[backupv1.SaveResponse]) error {
	keys, err := s.keys(stream.Context())
	if err != nil {
		return err
	}
	view, origin, err := s.origin(stream.Context())
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	if err := stream.Send(&backupv1.SaveResponse{Key: string(keys.Current()), KeyFetched: !keys.Fetched.IsZero()}); err != nil {
		return err
	}
	out := bufio.NewWriterSize(parts{stream}, partSize)
	err = backup.Write(out, keys.Current(), origin, view)
	if err == nil {
		err = out.Flush()
	}
	if err != nil {
		return status.Error(codes.Aborted, err.Error())
	}
	s.logger.Info("encrypted backup sent to a client", "caller", caller(stream.Context()), "revision", view.Revision())
	return nil
}

// parts sends each write as a message. age writes 64 KiB at a time.
type parts struct {
	stream grpc.ServerStreamingServer[backupv1.SaveResponse]
}

// Write sends a part. gRPC has encoded it when Send returns.
func (p parts) Write(b []byte) (int, error) {
	if err := p.stream.Send(&backupv1.SaveResponse{Content: b}); err != nil {
		return 0, err
	}
	return len(b), nil
}
