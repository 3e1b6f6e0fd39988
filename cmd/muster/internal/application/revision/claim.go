package revision

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/sdk"
)

var (
	// ErrConflict means that another client has deployed a revision since the caller read the application.
	ErrConflict = errors.New("the application has changed")
	// ErrOwned means that the application belongs to another Git source.
	ErrOwned = errors.New("the application belongs to another source")
	// ErrOverruled means that a user has replaced the content of a Git source, which must not deploy that content again.
	ErrOverruled = errors.New("a user has replaced this commit")
)

// NoRevision is the Base of a user who has seen the application before its first revision.
const NoRevision = -1

// Request says who deploys, and why.
type Request struct {
	// Client is the client that deploys. It defaults to the CLI.
	Client application.Owner
	// Base, unless it is 0, is the revision that the user has seen.
	Base int
	// Restores is the revision that a rollback deploys again, or 0. A rollback starts no task.
	Restores int
	// Replans is the revision of the same deployment's previous plan, or 0. The new plan replaces that revision.
	Replans int
	// Before is the state of the previous revision.
	Before application.Observation
	// SkipCapture takes no moment before the update, because the caller keeps the present data itself.
	SkipCapture bool

	// The remaining fields are for Git sources.

	// Commit is the commit's ID, and Digest is the keyed digest of the target's content.
	Commit, Digest string
	// Force applies everything again. Repair applies the objects again if they have drifted, and starts no task.
	Force, Repair bool
	// RetryFailed restarts the tasks and pods that have failed. Otherwise a retry only observes the steps that are done.
	RetryFailed bool
	// ImageUpdate is true if only the images of followed tags change.
	ImageUpdate bool
	// Finished are the steps whose work has ended. Another release can derive another content from the same files. A repair
	// or a retry then creates a revision, in which these steps stay done, so that no task runs again.
	Finished []string
}

func (r Request) isFromGit() bool { return r.Client.Client == application.Git }

// Check returns the errors of Claim that do not depend on the content, so that a deployment can fail before it does any work.
func (s *Store) Check(ctx context.Context, r Request) error {
	record := &s.record
	newest := record.Newest()
	switch {
	case newest == nil:
		return nil
	case r.Base != 0 && r.Base != newest.Number:
		return conflict(newest)
	case !r.isFromGit():
		return nil
	}
	if owner := record.Owner; s.hasOtherSource(ctx, r) {
		return fmt.Errorf("%w: source %s in namespace %s deploys %s: choose another name, or run `muster git remove %[2]s -n %[3]s`",
			ErrOwned, printable.Escape(owner.Source), printable.Escape(owner.Namespace), s.ID.Name)
	}
	isReplaced := r.Digest == record.Content && record.IsOverruled()
	if isReplaced && !r.Force && (newest.Restores != 0 || !r.ImageUpdate) {
		return fmt.Errorf("%w with %s, which stays until a commit changes the target, or until `muster git sync --force`", ErrOverruled, describe(newest))
	}
	return nil
}

// hasOtherSource reports whether a Git source other than the client owns the application, and may still deploy it. A source
// with the same commit and directory is the same source under a new name.
func (s *Store) hasOtherSource(ctx context.Context, r Request) bool {
	owner := s.record.Owner
	isClient := r.Client.Namespace == owner.Namespace && r.Client.Source == owner.Source
	if owner.Client != application.Git || isClient || !gitstatus.Reaches(owner.Namespace, s.ID.Namespace) {
		return false
	}
	stored, err := sdk.Get[*corev1.ConfigMap](ctx, s.API, owner.Namespace, gitstatus.StatusName(owner.Source))
	if err != nil {
		return !apierrors.IsNotFound(err)
	}
	status := gitstatus.Of(stored)
	if r.isFromGit() && r.Commit == status.Commit.ID && r.Client.Path == owner.Path {
		return false
	}
	for _, target := range status.Targets {
		if target.State != gitstatus.Vanished && application.IDOfTarget(owner.Namespace, target) == s.ID {
			return true
		}
	}
	return false
}

func conflict(newest *application.Revision) error {
	return fmt.Errorf("%w: %s was deployed meanwhile: check it with `muster history`, and deploy again", ErrConflict, describe(newest))
}

func describe(r *application.Revision) string {
	text := fmt.Sprintf("revision %d (%s", r.Number, r.Origin())
	if r.Author != "" {
		text += ", by " + r.Author
	}
	return printable.Escape(text + ")")
}

// Claim makes a content the newest revision, unless it is that already. It fails with ErrConflict if another content
// was claimed since the record was read. The claim is nil if the user cannot keep records.
func (s *Store) Claim(ctx context.Context, r Request, content Content) (*Claim, error) {
	if r.Client.Client == "" {
		r.Client.Client = application.CLI
	}
	base := s.record.Number()
	claim := &Claim{store: s, Request: r}
	err := s.retry(ctx, func() error { return claim.write(content.Confine(ctx), base, content) })
	if apierrors.IsForbidden(err) && s.stored == nil {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return claim, nil
}

func (c *Claim) write(ctx context.Context, base int, content Content) error {
	s := c.store
	encoded := content.encode()
	checked := c.Request
	if c.hasNewKey(encoded) {
		checked.Digest = s.record.Content
		c.Repair = true
	}
	if err := s.Check(ctx, checked); err != nil {
		return err
	}
	next := clone(s.record)
	newest := next.Newest()
	isSame := s.isNewest(encoded) && (newest.Client == application.Git) == c.isFromGit() && c.Restores == 0
	var contents map[string][]byte
	switch {
	case isSame && (c.Force || checked.Digest != next.Content):
		newest.Done = nil
	case isSame:
	case newest != nil && newest.Number != base:
		return conflict(newest)
	default:
		if newest != nil && newest.Number == c.Replans {
			next.Revisions = next.Revisions[:len(next.Revisions)-1]
		}
		next.Note(c.Before)
		revision := s.newRevision(ctx, c.Request, next.Number(), content)
		revision.Done = c.stillDone()
		next.Append(revision)
		contents = s.contentsFor(next, encoded)
	}
	c.setOwner(ctx, &next)
	c.Number = next.Number()
	c.done = nil
	if c.isFromGit() {
		c.done = slices.Clone(next.Newest().Done)
	}
	return s.writeChanged(ctx, next, contents)
}

// stillDone returns the finished steps of the newest revision, if a source deploys that revision's files again.
func (c *Claim) stillDone() []string {
	record := &c.store.record
	newest := record.Newest()
	if !c.isFromGit() || c.Force || newest == nil || newest.Number != record.ContentRevision {
		return nil
	}
	if c.Digest == "" || c.Digest != record.Content {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(newest.Done), func(step string) bool { return !slices.Contains(c.Finished, step) })
}

// hasNewKey reports whether a source has the content that it has claimed last, but with another digest. The key of the
// digests changes when a source is restored, or removed and added again, which is no reason to repeat a task.
func (c *Claim) hasNewKey(encoded []byte) bool {
	record := &c.store.record
	claimed := record.Revision(record.ContentRevision)
	if !c.isFromGit() || claimed == nil || record.Content == "" || record.Content == c.Digest {
		return false
	}
	content, err := c.store.content(claimed.Number)
	isComplete := content.Omitted == "" || claimed.Commit == c.Commit // Omitted does not cover the values of Secrets.
	return err == nil && isComplete && bytes.Equal(content.encode(), encoded)
}

// setOwner leaves an application with its Git source, which deploys the next commit whatever a user does.
func (c *Claim) setOwner(ctx context.Context, next *application.Record) {
	switch {
	case c.isFromGit():
		next.Owner = c.Client
		next.Content = c.Digest
		next.ContentRevision = next.Number()
	case c.Restores == 0 && !c.store.hasOtherSource(ctx, c.Request):
		next.Owner = c.Client
		next.Content = ""
		next.ContentRevision = 0
	}
}

// writeChanged writes nothing for an unchanged record. It omits the contents if a role or a quota forbids the Secret.
func (s *Store) writeChanged(ctx context.Context, next application.Record, contents map[string][]byte) error {
	next.Shrink()
	if s.stored != nil && maps.Equal(next.Data(), s.stored.Data) {
		return nil
	}
	err := s.write(ctx, next, contents)
	if apierrors.IsForbidden(err) && contents != nil {
		return s.write(ctx, next, nil)
	}
	return err
}

func (s *Store) newRevision(ctx context.Context, r Request, base int, content Content) application.Revision {
	revision := application.Revision{
		Time:     time.Now().UTC().Truncate(time.Millisecond),
		Client:   r.Client.Client,
		Commit:   r.Commit,
		Restores: r.Restores,
		Images:   images(content),
	}
	if restored := s.record.Revision(r.Restores); restored != nil {
		revision.Completed = restored.Completed
	}
	previous, err := s.content(base)
	if err == nil || base == 0 {
		revision.Changes = Changes(previous, content)
	}
	if r.isFromGit() {
		revision.Author = "source " + r.Client.Source
	} else if self, err := sdk.Create(ctx, s.API, &authenticationv1.SelfSubjectReview{}); err == nil {
		revision.Author = self.Status.UserInfo.Username
	}
	return revision
}
