package volumeclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/sdk"
)

const (
	pollInterval = 500 * time.Millisecond
	// repeatAfter is how often unchanged progress is printed again.
	repeatAfter = 30 * time.Second
)

// Operator requests moves and promotions. When a context ends, it withdraws the request that it was following.
type Operator struct {
	Client *sdk.Client
	// Out receives the progress.
	Out io.Writer
	// NoWait returns as soon as a request is stored.
	NoWait bool
}

func (o Operator) say(format string, args ...any) {
	_, _ = fmt.Fprintln(o.Out, printable.Escape(fmt.Sprintf(format, args...)))
}

// ErrNotLocal means that a volume belongs to another provisioner, such as a CSI driver.
var ErrNotLocal = errors.New("not a local volume")

// Find returns the local volume of "NAME", "pvc/NAME" or "pv/NAME".
func (o Operator) Find(ctx context.Context, namespace, name string) (*corev1.PersistentVolume, error) {
	name, isVolume := strings.CutPrefix(name, "pv/")
	var claim *corev1.PersistentVolumeClaim
	if !isVolume {
		var err error
		if claim, err = sdk.Get[*corev1.PersistentVolumeClaim](ctx, o.Client, namespace, strings.TrimPrefix(name, "pvc/")); err != nil {
			return nil, fmt.Errorf("find the PVC in namespace %s: %w", namespace, err)
		}
		name = claim.Spec.VolumeName
		if name == "" {
			return nil, fmt.Errorf("PVC %s/%s has no volume yet", namespace, claim.Name)
		}
	}
	pv, err := o.get(ctx, name)
	switch {
	case apierrors.IsForbidden(err):
		return nil, fmt.Errorf("moves and promotions require permission to get, list and patch PersistentVolumes: %w", err)
	case err != nil:
		return nil, err
	case claim != nil && (pv.Spec.ClaimRef == nil || pv.Spec.ClaimRef.Namespace != claim.Namespace || pv.Spec.ClaimRef.Name != claim.Name):
		return nil, fmt.Errorf("PVC %s/%s is not bound to PersistentVolume %s", namespace, claim.Name, name)
	case volumebinding.LocalHost(pv) == "":
		return nil, fmt.Errorf("%s is %w of the provisioner %s", title(pv), ErrNotLocal, volumebinding.LocalProvisioner)
	}
	return pv, nil
}

func (o Operator) get(ctx context.Context, name string) (*corev1.PersistentVolume, error) {
	return sdk.Get[*corev1.PersistentVolume](ctx, o.Client, "", name)
}

func title(pv *corev1.PersistentVolume) string {
	if ref := pv.Spec.ClaimRef; ref != nil && pv.Status.Phase != corev1.VolumeReleased {
		return ref.Namespace + "/" + ref.Name
	}
	return "pv/" + pv.Name
}

// volumesOn returns the local volumes whose primary has a hostname label.
func (o Operator) volumesOn(ctx context.Context, host string) ([]*corev1.PersistentVolume, error) {
	all, err := list[*corev1.PersistentVolume](ctx, o.Client, sdk.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list PersistentVolumes: %w", err)
	}
	slices.SortFunc(all, func(a, b *corev1.PersistentVolume) int { return strings.Compare(title(a), title(b)) })
	return slices.DeleteFunc(all, func(pv *corev1.PersistentVolume) bool { return volumebinding.LocalHost(pv) != host }), nil
}

// group returns the volumes that move together with pv, including pv.
func (o Operator) group(ctx context.Context, pv *corev1.PersistentVolume) ([]*corev1.PersistentVolume, error) {
	group := localvolume.PlacementOf(pv).Group
	if group == "" {
		return []*corev1.PersistentVolume{pv}, nil
	}
	all, err := o.volumesOn(ctx, volumebinding.LocalHost(pv))
	return slices.DeleteFunc(all, func(other *corev1.PersistentVolume) bool { return localvolume.PlacementOf(other).Group != group }), err
}

// annotate sets an annotation, or removes it if value is nil. A resource version makes the write conditional.
func (o Operator) annotate(ctx context.Context, name, version, key string, value any) (*corev1.PersistentVolume, error) {
	metadata := map[string]any{"annotations": map[string]any{key: value}}
	if version != "" {
		metadata["resourceVersion"] = version
	}
	return sdk.MergePatch[*corev1.PersistentVolume](ctx, o.Client, "", name, "", map[string]any{"metadata": metadata})
}

// request is a move or a promotion.
type request struct {
	noun, annotation, value string
	// progress describes the current phase. An error withdraws the request.
	progress func(*corev1.PersistentVolume) (string, error)
}

// errRequested ends a request that the caller does not wait for.
var errRequested = errors.New("requested")

// run stores a request and follows it. It returns the volume once it has a new primary.
func (o Operator) run(ctx context.Context, start *corev1.PersistentVolume, r request) (*corev1.PersistentVolume, error) {
	epoch := localvolume.PlacementOf(start).Epoch
	changed := func(pv *corev1.PersistentVolume) bool { return localvolume.PlacementOf(pv).Epoch > epoch }
	pv, err := o.annotate(ctx, start.Name, start.ResourceVersion, r.annotation, r.value)
	for apierrors.IsConflict(err) { // A request that arrived after a change of the primary would change it again.
		if pv, err = o.get(ctx, start.Name); err == nil && !changed(pv) {
			pv, err = o.annotate(ctx, pv.Name, pv.ResourceVersion, r.annotation, r.value)
		}
	}
	switch {
	case err != nil && ctx.Err() == nil && !sdk.OutcomeUnknown(err):
		return nil, fmt.Errorf("request the %s of %s: %w", r.noun, title(start), err)
	case err == nil && o.NoWait:
		o.say("%s: requested the %s; follow it with `muster volume list`", title(start), r.noun)
		return nil, errRequested
	case err == nil:
		pv, err = o.follow(ctx, pv, r, changed)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return o.withdraw(ctx, start, r, err, changed)
	}
	if changed(pv) {
		return pv, nil
	}
	placement := localvolume.PlacementOf(pv)
	if placement.Reason.RequestFailed() {
		return nil, fmt.Errorf("%s: %s", title(pv), printable.Escape(placement.Problem))
	}
	return nil, fmt.Errorf("the %s of %s was canceled by another client", r.noun, title(pv))
}

// follow prints the progress until the request has ended.
func (o Operator) follow(ctx context.Context, pv *corev1.PersistentVolume, r request, changed func(*corev1.PersistentVolume) bool) (*corev1.PersistentVolume, error) {
	began := time.Now()
	last, printed := "", began
	var unreachable error
	for !changed(pv) && pv.Annotations[r.annotation] != "" {
		text, err := r.progress(pv)
		if err != nil {
			return nil, err
		}
		if unreachable != nil {
			text = "waiting for a server: " + grpccall.Simplify(unreachable.Error())
		}
		if text != last {
			o.say("%s: %s", title(pv), text)
			last, printed = text, time.Now()
		} else if time.Since(printed) >= repeatAfter {
			o.say("%s: %s (%s)", title(pv), text, age(began))
			printed = time.Now()
		}
		if !wait.Sleep(ctx, pollInterval) {
			return nil, context.Cause(ctx)
		}
		var next *corev1.PersistentVolume
		next, unreachable = o.get(ctx, pv.Name)
		if unreachable == nil {
			pv = next
		} else if !sdk.IsRetryable(unreachable) && !sdk.OutcomeUnknown(unreachable) { // A timeout must not cancel a long move.
			return nil, unreachable
		}
	}
	return pv, nil
}

// withdraw removes a request. It returns the volume if the request has succeeded in the meantime.
func (o Operator) withdraw(ctx context.Context, start *corev1.PersistentVolume, r request, cause error, changed func(*corev1.PersistentVolume) bool) (*corev1.PersistentVolume, error) {
	if errors.Is(cause, context.Canceled) {
		cause = errors.New("interrupted")
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grpccall.Timeout)
	defer cancel()
	pv, err := o.annotate(ctx, start.Name, "", r.annotation, nil)
	switch {
	case apierrors.IsNotFound(err):
		return nil, fmt.Errorf("PersistentVolume %s was deleted", start.Name)
	case err != nil:
		return nil, fmt.Errorf("%w; the %s of %s may continue; to cancel it, run `kubectl annotate pv %s %s-`: %w", cause, r.noun, title(start), start.Name, r.annotation, err)
	case changed(pv):
		return pv, nil
	}
	return nil, fmt.Errorf("%w; the %s was canceled, and %s stays on node %s", cause, r.noun, title(pv), volumebinding.LocalHost(pv))
}

// Cancel removes an annotation, AnnotationMoveTo or AnnotationPromote, from a volume's group.
func (o Operator) Cancel(ctx context.Context, pv *corev1.PersistentVolume, annotation string) error {
	group, err := o.group(ctx, pv)
	if err != nil {
		return err
	}
	return o.cancel(ctx, group, annotation)
}

func (o Operator) cancel(ctx context.Context, pvs []*corev1.PersistentVolume, annotation string) error {
	pending := slices.DeleteFunc(slices.Clone(pvs), func(pv *corev1.PersistentVolume) bool { return pv.Annotations[annotation] == "" })
	for _, pv := range pending {
		now, err := o.annotate(ctx, pv.Name, "", annotation, nil)
		if err != nil {
			return fmt.Errorf("cancel the request for %s: %w", title(pv), err)
		}
		if host := volumebinding.LocalHost(now); host != volumebinding.LocalHost(pv) {
			return fmt.Errorf("it is too late to cancel: %s is now on node %s", title(pv), host)
		}
		o.say("%s: canceled; the volume stays on node %s", title(pv), volumebinding.LocalHost(pv))
	}
	if len(pending) > 0 {
		return nil
	}
	for _, pv := range pvs {
		if annotation == localvolume.AnnotationMoveTo && localvolume.PlacementOf(pv).Move != nil {
			return fmt.Errorf("%s is moving because node %s is drained: to cancel the move, uncordon the node", title(pv), volumebinding.LocalHost(pv))
		}
	}
	o.say("There is no request to cancel.")
	return nil
}
