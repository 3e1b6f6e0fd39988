package backupclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/text/bytesize"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

const (
	// startTimeout is how long all servers may be idle before Now gives up on those that have not started. A
	// crashed server's turn expires sooner.
	startTimeout = 90 * time.Second
	pollInterval = 250 * time.Millisecond
)

// Now requests a backup to every destination and waits for the results, which it prints to out. Progress goes to
// steps. It returns the final status, which is nil if the wait ended early.
func Now(ctx context.Context, client backupv1.BackupServiceClient, out, steps io.Writer) (*backupv1.GetStatusResponse, error) {
	requested, err := Call(ctx, "request backup", client.RequestBackup, &backupv1.RequestBackupRequest{})
	if err != nil {
		return nil, err
	}
	t := &tracker{request: requested.GetRequest(), out: out, steps: steps, reported: map[string]bool{}, busy: time.Now()}
	for {
		s, err := poll(ctx, client)
		if err != nil {
			return nil, err
		}
		if done, err := t.update(s.GetPlaces(), time.Now()); done {
			return s, err
		}
		if !wait.Sleep(ctx, pollInterval) {
			return nil, context.Cause(ctx)
		}
	}
}

// poll returns the status. It outlasts a change of the leader, because the backup does too.
func poll(ctx context.Context, client backupv1.BackupServiceClient) (*backupv1.GetStatusResponse, error) {
	giveUp := time.Now().Add(grpccall.Timeout)
	for {
		s, err := Call(ctx, "wait for backup", client.GetStatus, &backupv1.GetStatusRequest{})
		if err == nil || time.Now().After(giveUp) || !wait.Sleep(ctx, pollInterval) {
			return s, err
		}
	}
}

// tracker follows the progress of a backup request.
type tracker struct {
	request    uint64
	out, steps io.Writer // for results and for progress
	reported   map[string]bool
	busy       time.Time // when a server was last seen running a backup
}

// update prints any news, and reports whether the request has ended.
func (b *tracker) update(places []*backupv1.Place, now time.Time) (done bool, err error) {
	if slices.ContainsFunc(places, func(p *backupv1.Place) bool { return p.GetRunning() != "" }) {
		b.busy = now
	}
	idle := now.Sub(b.busy)
	if len(places) == 0 {
		return idle > startTimeout, errors.New("no server has reported a backup destination: check the servers' logs")
	}
	done = true
	for _, p := range places {
		switch servers := strings.Join(p.GetServers(), " or "); {
		case p.GetRunning() != "":
			done = false
			b.printOnce(b.steps, "%s: server %s is taking the backup", p.GetName(), p.GetRunning())
			if p.GetProgress() != "" {
				b.printOnce(b.steps, "%s: %s", p.GetName(), p.GetProgress())
			}
		case p.GetServed() < b.request:
			done = done && idle > startTimeout
			err = errors.Join(err, fmt.Errorf("%s: server %s has not started the backup: check that it is running with `muster member list`", p.GetName(), servers))
			if idle > 2*grpccall.NoticeAfter {
				b.printOnce(b.steps, "%s: waiting for server %s", p.GetName(), servers)
			}
		case p.GetProblem() != "" && p.GetProblem() != p.GetFallback():
			err = errors.Join(err, fmt.Errorf("%s: %s", p.GetName(), p.GetProblem()))
		case len(p.GetFiles()) > 0:
			b.printOnce(b.out, "%s: saved %s, %s; test restore succeeded", p.GetName(), p.GetFiles()[0].GetName(), bytesize.Format(p.GetFiles()[0].GetSize()))
			if p.GetFallback() != "" {
				b.printOnce(b.steps, "warning: %s: %s", p.GetName(), p.GetFallback())
			}
		}
	}
	return done, err
}

func (b *tracker) printOnce(to io.Writer, format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !b.reported[line] {
		b.reported[line] = true
		_, _ = fmt.Fprintln(to, line)
	}
}
