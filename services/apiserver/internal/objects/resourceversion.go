package objects

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The semantics of resourceVersion and resourceVersionMatch are documented at
// https://kubernetes.io/docs/reference/using-api/api-concepts/#resource-versions

// As in Kubernetes, a read waits for revisionWaitTimeout for a future revision, and then asks the client to
// retry after revisionRetrySeconds.
const (
	revisionWaitTimeout  = 3 * time.Second
	revisionRetrySeconds = 1 // seconds
)

func (o ListOptions) validate() error {
	err := validateListOptions(&internalversion.ListOptions{
		ResourceVersion: o.ResourceVersion, ResourceVersionMatch: o.ResourceVersionMatch,
		Continue: o.Continue, SendInitialEvents: o.SendInitialEvents,
	})
	if err == nil && o.Continue != "" && o.ResourceVersion != "" && o.ResourceVersion != "0" {
		return apierrors.NewBadRequest("specifying resource version is not allowed when using continue")
	}
	return err
}

func (o WatchOptions) validate() error {
	return validateListOptions(&internalversion.ListOptions{
		Watch: true, ResourceVersion: o.ResourceVersion, ResourceVersionMatch: o.ResourceVersionMatch,
		SendInitialEvents: o.SendInitialEvents,
	})
}

func validateListOptions(o *internalversion.ListOptions) error {
	errs := validation.ValidateListOptions(o, true)
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(metav1.SchemeGroupVersion.WithKind("ListOptions").GroupKind(), "", errs)
}

// views finds the view of the state that a read requires, and waits for it if necessary.
type views struct{ replica Replica }

// read returns a linearizable view.
func (v views) read(ctx context.Context) (state.View, error) {
	if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > readTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, readTimeout)
		defer cancel()
	}
	return v.replica.Read(ctx)
}

// listView returns the view and the entries from which a list is served.
func (v views) listView(ctx context.Context, t Target, o ListOptions) (listed, error) {
	resource := t.Kind.StoreResource()
	if o.Continue == "" {
		view, err := v.listRevision(ctx, o)
		if err != nil {
			return listed{}, err
		}
		return listed{view: view, entries: view.List(resource, t.Namespace)}, nil
	}
	from, err := parseContinuation(o.Continue)
	if err != nil {
		return listed{}, err
	}
	view, err := v.continued(ctx, from)
	if err != nil {
		return listed{}, err
	}
	l := listed{view: view, entries: view.ListAfter(resource, t.Namespace, from.after(resource)), passed: from.Passed}
	if from.Passed == 0 || from.Revision == latest { // Objects may have been added or removed since.
		l.passed = unknown
	}
	return l, nil
}

// continued returns the view at which a paginated list began. If that revision is compacted, the error
// carries a token with which the client can continue at the latest state.
func (v views) continued(ctx context.Context, from continuation) (state.View, error) {
	if from.Revision == latest {
		return v.viewNotOlder(ctx, "")
	}
	view, err := v.viewAt(ctx, uint64(from.Revision), continueExpired)
	if status := new(apierrors.StatusError); errors.As(err, &status) && apierrors.IsResourceExpired(err) {
		from.Revision = latest
		token, encodeErr := from.encode()
		if encodeErr != nil {
			return state.View{}, encodeErr
		}
		status.ErrStatus.Continue = token
	}
	return view, err
}

// listRevision returns the view that the options request. With a limit and no resourceVersionMatch the
// resourceVersion is exact, a behaviour that predates that parameter.
func (v views) listRevision(ctx context.Context, o ListOptions) (state.View, error) {
	exact := o.ResourceVersionMatch == metav1.ResourceVersionMatchExact ||
		(o.ResourceVersionMatch == "" && o.Limit > 0 && o.ResourceVersion != "")
	if !exact {
		return v.viewNotOlder(ctx, o.ResourceVersion)
	}
	revision, err := parseRevision(o.ResourceVersion)
	if err != nil {
		return state.View{}, err
	}
	if revision == 0 {
		return v.replica.Store().View(), nil
	}
	return v.viewAt(ctx, revision, listExpired)
}

// viewNotOlder returns a view at least as new as resourceVersion: "" is the cluster's latest state, and "0"
// the local state.
func (v views) viewNotOlder(ctx context.Context, resourceVersion string) (state.View, error) {
	if resourceVersion == "" {
		view, err := v.read(ctx)
		if err != nil {
			return state.View{}, unavailable(err)
		}
		return view, nil
	}
	revision, err := parseRevision(resourceVersion)
	if err != nil {
		return state.View{}, err
	}
	return v.waitForRevision(ctx, revision)
}

// viewAt returns the state at a revision. expired is the message for a compacted revision.
func (v views) viewAt(ctx context.Context, revision uint64, expired string) (state.View, error) {
	if _, err := v.waitForRevision(ctx, revision); err != nil {
		return state.View{}, err
	}
	view, err := v.replica.Store().ViewAt(revision)
	if errors.Is(err, state.ErrTooOld) {
		return state.View{}, apierrors.NewResourceExpired(expired)
	}
	return view, err
}

// waitForRevision returns the local state once it has reached a revision. The client may have seen that
// revision on another member, so it waits briefly.
func (v views) waitForRevision(ctx context.Context, revision uint64) (state.View, error) {
	store := v.replica.Store()
	if view := store.View(); view.Revision() >= revision {
		return view, nil
	}
	waiting, cancel := context.WithTimeout(ctx, revisionWaitTimeout)
	defer cancel()
	err := store.Reach(waiting, revision)
	switch {
	case err == nil:
		return store.View(), nil
	case ctx.Err() != nil:
		return state.View{}, context.Cause(ctx)
	}
	return state.View{}, tooLarge(revision, store.View().Revision())
}

func tooLarge(requested, current uint64) error {
	err := apierrors.NewTimeoutError(fmt.Sprintf("Too large resource version: %d, current: %d", requested, current), revisionRetrySeconds)
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: metav1.CauseTypeResourceVersionTooLarge, Message: "Too large resource version"}}
	return err
}

func parseRevision(resourceVersion string) (uint64, error) {
	revision, err := strconv.ParseUint(resourceVersion, 10, 64)
	if err != nil {
		return 0, apierrors.NewBadRequest(fmt.Sprintf("invalid resource version: %v", notNumber(resourceVersion, err)))
	}
	return revision, nil
}

// parseWatchRevision is parseRevision for a watch, which Kubernetes rejects with a different reason.
func parseWatchRevision(resourceVersion string) (uint64, error) {
	revision, err := strconv.ParseUint(resourceVersion, 10, 64)
	if err != nil {
		return 0, apierrors.NewInvalid(metav1.SchemeGroupVersion.WithKind("ListOptions").GroupKind(), "", field.ErrorList{notNumber(resourceVersion, err)})
	}
	return revision, nil
}

func notNumber(resourceVersion string, err error) *field.Error {
	return field.Invalid(field.NewPath("resourceVersion"), resourceVersion, err.Error())
}
