// Package projecttask runs a request of ProjectService with the workflows of `muster compose`, `muster git` and `muster restore`.
package projecttask

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource"
	"github.com/musterhq/muster/cmd/muster/internal/application/restore"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/model/clientinfo"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
)

// ErrStale means that a request has confirmed something else than it would do now.
var ErrStale = errors.New("nothing was changed, because the project has changed since the preview: review the new preview, and confirm it")

// errUnconfirmed ends a workflow whose result has a question.
var errUnconfirmed = errors.New("the request is not confirmed")

// Config is what Run needs.
type Config struct {
	// Access has the caller's identity.
	Access kubeconfig.Access
	// Dir has the files that Unpack has written. Its base name must be random, and valid as a project's name.
	Dir string
	// Send is never called concurrently.
	Send func(*projectv1.TaskOutput)
}

// task is one call of Run.
type task struct {
	Config
	api    *sdk.Client
	result *projectv1.Result
	// isAction is set for a request such as a restart, which fails if a service fails. The CLI only warns, as Docker does.
	isAction bool

	mu             sync.Mutex
	warned         map[string]bool
	failedServices []error
}

// Run sends the outputs of a valid request. The last output has the result, also after an error.
func Run(ctx context.Context, config Config, request *projectv1.Task) error {
	client := config.Access.Client()
	client.UserAgent = clientinfo.NewCommand(client.UserAgent) // An undo or a restore then covers all writes of the request.
	api, err := sdk.Dial(client)
	if err != nil {
		return err
	}
	defer api.Close()
	t := &task{Config: config, api: api, result: &projectv1.Result{}, isAction: request.Act != nil, warned: map[string]bool{}}
	switch {
	case request.GetInput != nil:
		return t.getInput(ctx, request.GetInput)
	case request.TakeSnapshot != nil:
		return t.takeSnapshot(ctx, request.TakeSnapshot)
	case request.RestoreTarget != nil:
		err = t.restore(ctx, request.RestoreTarget)
	case request.DeployCompose != nil:
		err = t.deployCompose(ctx, request.DeployCompose)
	case request.AddGitSource != nil:
		err = t.addSource(ctx, request.AddGitSource)
	case request.Act.GetAction() == projectv1.Action_ACTION_ROLL_BACK:
		err = t.rollBack(ctx, request.Act)
	case request.Act.GetKind() == projectv1.Kind_KIND_GIT:
		err = t.actOnSource(ctx, request.Act)
	default:
		err = t.actOnCompose(ctx, request.Act)
	}
	if errors.Is(err, errUnconfirmed) || errors.Is(err, restore.ErrChoose) || errors.Is(err, gitsource.ErrHostKeysOffered) {
		err = nil
	}
	if err == nil {
		err = errors.Join(t.failedServices...)
	}
	if err != nil {
		t.result.Failure = t.failureOf(err, request)
	}
	t.send(&projectv1.Event{Result: t.result})
	return err
}

// Text prepares a message for the caller, to whom the directory means nothing.
func (c Config) Text(message string) string {
	return strings.ToValidUTF8(project.RelativeTo(c.Dir, message), "?")
}

func (t *task) getInput(ctx context.Context, r *projectv1.GetInputRequest) error {
	read := t.composeInput
	if r.Kind == projectv1.Kind_KIND_GIT {
		read = t.sourceInput
	}
	input, err := read(ctx, r.Namespace, r.Name)
	if err == nil {
		t.Send(&projectv1.TaskOutput{Input: input})
	}
	return err
}

// send omits a repeated warning.
func (t *task) send(event *projectv1.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if event.Warning == "" || !t.warned[event.Warning] {
		t.warned[event.Warning] = true
		t.Send(&projectv1.TaskOutput{Event: event})
	}
}

func (t *task) progress(subject, text string) {
	t.send(&projectv1.Event{Progress: &projectv1.Progress{Subject: subject, Text: t.Text(text)}})
}

func (t *task) warn(message string) { t.send(&projectv1.Event{Warning: t.Text(message)}) }

// Write sends a workflow's remaining output as a note.
func (t *task) Write(output []byte) (int, error) {
	if text := strings.TrimSpace(string(output)); text != "" {
		t.progress("", text)
	}
	return len(output), nil
}

// confirm takes the place of a prompt. It succeeds if answer is the digest of the plan and its objects.
func (t *task) confirm(answer, plan string, uids []string) error {
	digest := fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %q", plan, uids)))
	if answer == digest {
		return nil
	}
	t.result.Confirmation = &projectv1.Confirmation{Text: plan, Digest: digest}
	if answer != "" {
		return ErrStale
	}
	return errUnconfirmed
}
