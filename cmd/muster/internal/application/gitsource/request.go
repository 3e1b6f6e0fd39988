package gitsource

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	statusInterval = 200 * time.Millisecond
	// runnerPatience is how long a command waits for a failing runner to be restarted or replaced.
	runnerPatience = 45 * time.Second
	// silenceNotice is when a command reports that a running runner has not responded.
	silenceNotice = 15 * time.Second
)

// poll is the request that changes nothing but the ID.
func poll(*settings.Requests) {}

// prepareRequest adds a request to the source's copy of its ConfigMap. change sees the new ID.
func (s *Source) prepareRequest(change func(*settings.Requests)) (err error) {
	s.requests, err = settings.RequestsOf(s.configMap)
	if err != nil {
		return s.errUnreadable(err)
	}
	s.requests.ID = s.requests.NextID(s.Status)
	change(&s.requests)
	if s.configMap.Data == nil {
		s.configMap.Data = map[string]string{}
	}
	s.configMap.Data[settings.RequestsKey] = s.requests.Encode()
	return nil
}

func (id ID) errUnreadable(err error) error {
	return fmt.Errorf("%s: upgrade this client, or run `kubectl edit configmap -n %s %s`", printable(err.Error()), id.Namespace, gitstatus.Name(id.Name))
}

func (id ID) errSuspended() error {
	return fmt.Errorf("source %s is suspended: run `%s`", id.Name, id.command("resume"))
}

// send stores a request. Afterwards, s has that request, and the status from before it.
func (c *Client) send(ctx context.Context, s *Source, change func(*settings.Requests)) error {
	for {
		if err := s.prepareRequest(change); err != nil {
			return err
		}
		_, err := sdk.Update(ctx, c.API, s.configMap)
		if !apierrors.IsConflict(err) {
			return err
		}
		current, err := c.read(ctx, s.ID)
		if err != nil {
			return err
		}
		*s = *current
	}
}

// call sends a request, and returns the source with its result.
func (c *Client) call(ctx context.Context, s *Source, change func(*settings.Requests)) (*Source, error) {
	if err := c.send(ctx, s, change); err != nil {
		return nil, err
	}
	return c.await(ctx, s)
}

// await prints progress until the runner has finished the request of sent.
func (c *Client) await(ctx context.Context, sent *Source) (*Source, error) {
	id := sent.requests.ID
	p := progress{client: c, request: id, start: time.Now(), shown: map[string]string{}}
	lastHealthy := time.Now()
	for wait.Sleep(ctx, statusInterval) {
		s, err := c.read(ctx, sent.ID)
		switch {
		case apierrors.IsNotFound(err):
			return nil, fmt.Errorf("source %s was removed", sent.Name)
		case err != nil && (sdk.IsRetryable(err) || sdk.OutcomeUnknown(err)):
			continue
		case err != nil:
			return nil, err
		case s.configMap.UID != sent.configMap.UID, s.requests.ID < id:
			return nil, fmt.Errorf("source %s was replaced or restored: repeat the command", s.Name)
		case s.hasFinished(id):
			return s, nil
		case s.runner == runnerAbsent, s.runner == runnerFailing && time.Since(lastHealthy) > runnerPatience:
			return nil, s.errNotRunning()
		case s.runner != runnerFailing:
			lastHealthy = time.Now()
		}
		p.show(s)
	}
	return nil, ctx.Err()
}

// hasFinished is false while a later commit is being deployed, because the status then lacks the request's result.
// A retry keeps its failure, and does not count.
func (s *Source) hasFinished(request int64) bool {
	undecided := s.count(func(t gitstatus.Target) bool { return isBusy(t) && t.Failure == nil })
	return s.Status.Finished >= request && (undecided == 0 || s.isBlocked())
}

// isBlocked reports whether the runner cannot work on the newest commit. A path without a match blocks no other path.
func (s *Source) isBlocked() bool {
	return s.Status.Suspended || (s.Status.Failure != nil && !s.failsWith(gitstatus.CauseNoTargets))
}

func (s *Source) errNotRunning() error {
	return fmt.Errorf("the runner of source %s is not running: %s", s.Name, printable(s.RunnerProblem))
}

// progress prints each change of a request's progress once.
type progress struct {
	client  *Client
	request int64
	start   time.Time
	shown   map[string]string
}

func (p *progress) show(s *Source) {
	const runner = "Waiting for the runner"
	switch {
	case s.RunnerProblem != "":
		p.start = time.Now()
		p.update(runner, s.RunnerProblem)
	case s.Status.Accepted >= p.request:
		p.showTargets(s)
	case s.Status.Reading != nil:
		p.update(runner, "it is reading commit "+gitstatus.ShortCommit(s.Status.Reading.Commit))
	case time.Since(p.start) > silenceNotice:
		p.update(runner, "it has not responded yet, which can be due to a slow Git server: "+s.logAdvice())
	}
}

// showTargets includes failures while other targets are busy, because the result can be minutes away.
func (p *progress) showTargets(s *Source) {
	if s.count(isBusy) == 0 {
		return
	}
	for _, path := range s.targetPaths() {
		target := s.Status.Targets[path]
		switch {
		case target.State == gitstatus.Deploying:
			p.update(title(path), cmp.Or(strings.TrimSpace(target.Progress), "deploying "+gitstatus.ShortCommit(target.Commit)))
		case !isBusy(target) && target.Failure != nil:
			p.update(title(path)+" failed", target.Failure.Message)
		}
	}
}

func (p *progress) update(subject, text string) {
	if p.shown[subject] != text {
		p.shown[subject] = text
		p.client.note("%s: %s", subject, text)
	}
}
