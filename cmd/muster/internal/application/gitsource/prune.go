package gitsource

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

// PruneOptions are the arguments and flags of `muster git prune`.
type PruneOptions struct {
	// Target and Objects narrow the selection. An object is KIND/NAME or KIND/NAMESPACE/NAME.
	Target  string
	Objects []string
	// Forget keeps the objects, and stops tracking them.
	Forget bool
}

// selection is what the user is asked to confirm.
type selection struct {
	held []gitstatus.Held
	// inUse are the selected objects that the runner would not delete.
	inUse []gitstatus.Held
	// vanished are the targets to forget.
	vanished []string
}

// Prune asks the runner to delete or forget the held objects that the user confirms. The confirmation names UIDs, so
// it covers nothing that was held or recreated later.
func (c *Client) Prune(ctx context.Context, name string, o PruneOptions) error {
	s, err := c.find(ctx, name)
	switch {
	case err != nil:
		return err
	case s.requests.Suspended:
		return s.errSuspended()
	case s.runner == runnerAbsent, s.runner == runnerFailing:
		return s.errNotRunning()
	}
	selected, err := s.selectHeld(o)
	if err != nil {
		return err
	}
	inUse := selected.errInUse()
	if len(selected.held) == 0 && inUse != nil {
		return inUse
	}
	if inUse != nil {
		c.warn("%v", inUse)
	}
	if len(selected.held)+len(selected.vanished) == 0 {
		c.report("Nothing is held.")
		c.warnOfHeld(s)
		return nil
	}
	if err := c.confirm(c.describePrune(ctx, selected, o.Forget)); err != nil {
		return err
	}
	result, err := c.call(ctx, s, func(r *settings.Requests) { r.Prune = selected.confirmation(r.ID, o.Forget) })
	if err != nil {
		return err
	}
	if o.Forget {
		err = c.verifyForgotten(result, selected)
	} else {
		err = c.verifyDeleted(ctx, result, selected)
	}
	if err != nil {
		return errors.Join(err, c.sourceError(ctx, result))
	}
	c.warnOfHeld(result)
	return nil
}

func (c *Client) warnOfHeld(s *Source) {
	for _, line := range s.pruneAdvice() {
		c.warn("%s", line)
	}
}

func (s *Source) selectHeld(o PruneOptions) (selected selection, err error) {
	paths := s.targetPaths()
	if o.Target != "" {
		if !slices.Contains(paths, path.Clean(o.Target)) {
			return selection{}, fmt.Errorf("source %s has no target %s: see `%s`", s.Name, o.Target, s.command("status"))
		}
		paths = []string{path.Clean(o.Target)}
	}
	for _, directory := range paths {
		target := s.Status.Targets[directory]
		if o.Forget && hasVanished(target) && len(o.Objects) == 0 {
			selected.vanished = append(selected.vanished, directory)
			continue
		}
		for _, held := range target.Held {
			if len(o.Objects) == 0 || slices.ContainsFunc(o.Objects, func(name string) bool { return isNamed(held, name) }) {
				selected.held = append(selected.held, held)
			}
		}
	}
	for _, name := range o.Objects {
		if !slices.ContainsFunc(selected.held, func(held gitstatus.Held) bool { return isNamed(held, name) }) {
			return selection{}, fmt.Errorf("%s is not held: give KIND/NAME of an object in `%s`", name, s.command("status"))
		}
	}
	if !o.Forget {
		selected.inUse = slices.DeleteFunc(slices.Clone(selected.held), func(held gitstatus.Held) bool { return !held.InUse })
		selected.held = slices.DeleteFunc(selected.held, func(held gitstatus.Held) bool { return held.InUse })
	}
	return selected, nil
}

func (s selection) errInUse() error {
	if len(s.inUse) == 0 {
		return nil
	}
	lines := []string{"these objects cannot be deleted while they are in use; to stop tracking them, use --forget:"}
	for _, held := range s.inUse {
		lines = append(lines, withReason(held))
	}
	return errors.New(printable(strings.Join(lines, "\n  ")))
}

func isNamed(held gitstatus.Held, argument string) bool {
	kind, name, _ := strings.Cut(argument, "/")
	hasKind := strings.EqualFold(kind, held.Kind) || (kind == "pvc" && held.Kind == "PersistentVolumeClaim")
	return hasKind && (name == held.Name || name == path.Join(held.Namespace, held.Name))
}

func (s selection) confirmation(id int64, forget bool) settings.Confirmation {
	var uids []types.UID
	for _, held := range s.held {
		uids = append(uids, held.UID)
	}
	if forget {
		return settings.Confirmation{ID: id, Keep: uids, Forget: s.vanished}
	}
	return settings.Confirmation{ID: id, UIDs: uids}
}

func (c *Client) describePrune(ctx context.Context, selected selection, forget bool) string {
	lines := []string{"This deletes:"}
	if forget {
		lines = []string{"This deletes nothing. The source stops tracking:"}
	}
	for _, target := range selected.vanished {
		lines = append(lines, "  all objects of the target "+target)
	}
	for _, held := range selected.held {
		if forget {
			lines = append(lines, "  "+describeHeld(held))
			continue
		}
		lines = append(lines, "  "+withReason(held))
		for _, loss := range c.losses(ctx, held) {
			lines = append(lines, "    with "+loss)
		}
	}
	return strings.Join(lines, "\n")
}

// losses names the data that is deleted together with an object.
func (c *Client) losses(ctx context.Context, held gitstatus.Held) (lines []string) {
	options := sdk.ListOptions{Namespace: held.Name}
	switch path.Join(held.Group, held.Kind) {
	case "Namespace":
	case "PersistentVolumeClaim":
		options = sdk.ListOptions{Namespace: held.Namespace, FieldSelector: "metadata.name=" + held.Name}
	case "apps/StatefulSet":
		return []string{"its PVCs and their data, if its retention policy is Delete"}
	default:
		return nil
	}
	claims, err := sdk.List[*corev1.PersistentVolumeClaim](ctx, c.API, options)
	if err != nil {
		return []string{"the data of its volumes"}
	}
	for _, claim := range claims.Items {
		lines = append(lines, fmt.Sprintf("the data of PVC %s (%s, %s, created on %s)", claim.Name,
			claim.Spec.Resources.Requests.Storage(), claim.Status.Phase, claim.CreationTimestamp.Format(time.DateOnly)))
	}
	return lines
}

// whyHeld returns a description of each held object, with its target's failure.
func (s *Source) whyHeld() map[types.UID]string {
	reasons := map[types.UID]string{}
	for directory, target := range s.Status.Targets {
		for _, held := range target.Held {
			reasons[held.UID] = withReason(held)
			if target.Failure != nil {
				reasons[held.UID] += ": " + describeTargetFailure(directory, target)
			}
		}
	}
	return reasons
}

// verifyDeleted reads the objects, because an object that has returned to the repository is no longer held either.
func (c *Client) verifyDeleted(ctx context.Context, s *Source, selected selection) error {
	kinds, err := c.API.Kinds(ctx)
	if err != nil {
		return err
	}
	stillHeld := s.whyHeld()
	var kept []string
	for _, held := range selected.held {
		outcome, err := c.deletionOf(ctx, kinds, held)
		switch {
		case err != nil:
			return errors.New(printable(fmt.Sprintf("verify the deletion of %s: %v", describeHeld(held), err)))
		case outcome != "":
			c.report("%s %s", describeHeld(held), outcome)
		case stillHeld[held.UID] != "":
			kept = append(kept, stillHeld[held.UID])
		default:
			kept = append(kept, describeHeld(held)+" (it is no longer held)")
		}
	}
	return errUnchanged("delete", kept)
}

// deletionOf returns "" unless the object's deletion has begun.
func (c *Client) deletionOf(ctx context.Context, kinds []sdk.Kind, held gitstatus.Held) (string, error) {
	i := slices.IndexFunc(kinds, func(kind sdk.Kind) bool { return kind.Group == held.Group && kind.Kind == held.Kind })
	if i < 0 {
		return "deleted", nil
	}
	live, err := sdk.MetadataOf(c.API, kinds[i].Type).Get(ctx, held.Namespace, held.Name)
	switch {
	case apierrors.IsNotFound(err), sdk.IsNotServed(err):
		return "deleted", nil
	case err != nil:
		return "", err
	case live.UID != held.UID:
		return "was replaced by a new object, which is kept", nil
	case live.DeletionTimestamp != nil:
		return "is being deleted", nil
	}
	return "", nil
}

func (c *Client) verifyForgotten(s *Source, selected selection) error {
	stillHeld := s.whyHeld()
	var remaining []string
	for _, target := range selected.vanished {
		if hasVanished(s.Status.Targets[target]) {
			remaining = append(remaining, "the target "+target)
		}
	}
	for _, held := range selected.held {
		if stillHeld[held.UID] != "" {
			remaining = append(remaining, stillHeld[held.UID])
		}
	}
	if len(remaining) == 0 {
		c.report("The objects are kept, and are no longer held.")
	}
	return errUnchanged("forget", remaining)
}

func errUnchanged(verb string, objects []string) error {
	if len(objects) == 0 {
		return nil
	}
	return fmt.Errorf("the runner did not %s:\n  %s", verb, printable(strings.Join(objects, "\n  ")))
}
