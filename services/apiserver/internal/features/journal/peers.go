package journal

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/wait"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

const (
	// fetchTimeout limits the transfer of one file.
	fetchTimeout = 10 * time.Second
	// A gap becomes permanent after fillAttempts without progress, which are fillRetry apart.
	fillAttempts = 10
	fillRetry    = time.Second
)

// fill copies the revisions that the state no longer has from other servers, or else skips them. Recording
// waits meanwhile, so the files stay in the order of revisions.
func (j *Journal) fill(ctx context.Context) {
	for attempt := 1; ctx.Err() == nil; {
		var after uint64
		if j.locked(func() error { after = j.log.Through(); return nil }) != nil || after >= j.store.Compacted() {
			return
		}
		copied, resumes, certain := j.fetch(ctx, after)
		switch {
		case copied:
			attempt = 1
			_ = j.tidy(ctx) // The other server's limit may be higher.
		case ctx.Err() != nil:
		case certain || attempt >= fillAttempts:
			through := min(resumes, j.store.Compacted())
			j.logger.Info("the change journal has a gap that no other server can fill", "path", j.config.Dir, "after", after, "through", through)
			_ = j.locked(func() error { j.log.Skip(through, time.Now().UnixNano()); return nil })
		default:
			attempt++
			wait.Sleep(ctx, fillRetry)
		}
	}
}

// fetch copies some revisions from the first server that has them. If none does, resumes is the end of the
// shortest gap that a server has there, and certain reports whether all servers gave a final response.
func (j *Journal) fetch(ctx context.Context, after uint64) (copied bool, resumes uint64, certain bool) {
	through := j.store.Revision()
	peers, err := j.config.Replica.Peers()
	resumes, certain = through, err == nil
	for _, name := range slices.Sorted(maps.Keys(peers)) {
		call, cancel := context.WithTimeout(ctx, fetchTimeout)
		response, err := historyv1.NewJournalServiceClient(peers[name]).Fetch(call, &historyv1.FetchRequest{After: after, Through: through})
		cancel()
		switch {
		case len(response.GetBlock()) > 0:
			if j.locked(func() error { return j.log.Import(response.GetBlock(), j.tombstones.Cover) }) == nil {
				return true, 0, false
			}
		case response.GetResumesAfter() > after:
			resumes = min(resumes, response.GetResumesAfter())
		case status.Code(err) != codes.Unimplemented: // which a disabled journal returns
			certain = false
		}
	}
	return false, resumes, certain
}

// Register implements replica.Attachment.
func (j *Journal) Register(to grpc.ServiceRegistrar) {
	historyv1.RegisterJournalServiceServer(to, peerService{journal: j})
}

// peerService serves the other servers. The Raft port admits nobody else.
type peerService struct {
	historyv1.UnimplementedJournalServiceServer
	journal *Journal
}

// Fetch implements JournalService.
func (s peerService) Fetch(_ context.Context, r *historyv1.FetchRequest) (response *historyv1.FetchResponse, err error) {
	j := s.journal
	_ = j.record() // The response has what was recorded.
	err = j.locked(func() (err error) {
		response, err = j.log.Export(r.GetAfter(), r.GetThrough())
		return err
	})
	return response, err
}

// Erase implements JournalService.
func (s peerService) Erase(ctx context.Context, r *historyv1.EraseRequest) (*historyv1.EraseResponse, error) {
	return &historyv1.EraseResponse{}, s.journal.erase(ctx, r.GetRevision())
}

// erase returns once the files have nothing that was forgotten up to a revision.
func (j *Journal) erase(ctx context.Context, revision uint64) error {
	if err := j.store.Reach(ctx, revision); err != nil {
		return err
	}
	return j.tidy(ctx)
}
