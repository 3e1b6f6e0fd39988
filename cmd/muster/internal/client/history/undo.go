package history

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/text/printable"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
)

// commitAttempts limits the retries of an undo whose objects keep changing.
const commitAttempts = 8

// Plan asks the server how to undo a change, and sets the request's ID to that change.
func (c Client) Plan(ctx context.Context, request *undov1.PlanRequest) (plan *undov1.PlanResponse, err error) {
	err = c.call(ctx, "plan the undo", func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		plan, err = undov1.NewUndoServiceClient(conn).Plan(ctx, request)
		return err
	})
	if err == nil {
		request.Id = plan.GetId()
	}
	return plan, err
}

// Commit runs a plan's transaction. Its preconditions also fail when only an object's status has changed, so Commit
// plans again and retries while the steps remain those that the user has seen. It also plans again before the first
// real attempt, because no precondition covers the PVCs and autoscalers that the plan only read.
func (c Client) Commit(ctx context.Context, request *undov1.PlanRequest, plan *undov1.PlanResponse, dryRun bool) error {
	_, err := c.commit(ctx, request, plan, dryRun)
	return err
}

// CommitChange is Commit for a plan of Secrets only, and returns the ID that the undo has in the history.
func (c Client) CommitChange(ctx context.Context, request *undov1.PlanRequest, plan *undov1.PlanResponse) (id uint64, _ error) {
	done, err := c.commit(ctx, request, plan, false)
	for _, result := range done.GetObjects() {
		var secret corev1.Secret
		_ = secret.Unmarshal(result.GetValue()) // A result without an object has no revision.
		revision, _ := strconv.ParseUint(secret.ResourceVersion, 10, 64)
		if revision != 0 && (id == 0 || revision < id) {
			id = revision
		}
	}
	return id, err
}

func (c Client) commit(ctx context.Context, request *undov1.PlanRequest, plan *undov1.PlanResponse, dryRun bool) (*apiv1.TransactResponse, error) {
	for attempt := 1; ; attempt++ {
		if attempt > 1 || !dryRun {
			next, err := c.Plan(ctx, request)
			if err != nil {
				return nil, err
			}
			if !slices.EqualFunc(plan.GetSteps(), next.GetSteps(), func(a, b *undov1.Step) bool { return proto.Equal(a, b) }) {
				return nil, fmt.Errorf("nothing was changed: the objects have changed since the preview; run `muster undo %d` again", plan.GetId())
			}
			plan = next
		}
		call, cancel := context.WithTimeout(clientinfo.SendUndo(ctx), callTimeout)
		done, err := apiv1.NewObjectServiceClient(c.SDK.Conn()).Transact(call, &apiv1.TransactRequest{Operations: plan.GetOperations(), DryRun: dryRun})
		cancel()
		if err == nil {
			if dryRun { // The warnings come before the confirmation, and only once.
				c.warn(slices.Compact(done.GetWarnings())...)
			}
			return done, nil
		}
		if status.Code(err) != codes.Aborted || attempt == commitAttempts {
			return nil, commitError(plan, status.Convert(err), dryRun)
		}
	}
}

// commitError names the object that the server rejected, or says that the outcome is unknown.
func commitError(plan *undov1.PlanResponse, s *status.Status, dryRun bool) error {
	message := printable.Escape(s.Message())
	for _, detail := range s.Proto().GetDetails() {
		var rejected apiv1.OperationRefused
		if detail.UnmarshalTo(&rejected) != nil {
			continue
		}
		index := rejected.GetIndex()
		message = strings.TrimPrefix(message, fmt.Sprintf("operation %d: ", index))
		for _, step := range plan.GetSteps() {
			index -= int32(step.GetOperations())
			if index < 0 {
				object := printable.Escape(step.GetObject())
				if len(plan.GetSteps()) > 1 {
					message += "\nTo undo the rest, add --exclude " + object
				}
				return fmt.Errorf("nothing was changed: %s was rejected: %s", object, message)
			}
		}
	}
	// An error without details did not come from the API server.
	if !dryRun && (len(s.Proto().GetDetails()) == 0 || slices.Contains([]codes.Code{codes.DeadlineExceeded, codes.Unknown, codes.Internal}, s.Code())) {
		return fmt.Errorf("the outcome is unknown: either all objects or none were changed; it is safe to run `muster undo %d` again: %s", plan.GetId(), message)
	}
	return fmt.Errorf("nothing was changed: %s", message)
}

// Printable returns a plan without the operations that write Secrets, which contain the values, and without the creations,
// whose objects have no JSON form. Their steps remain.
func Printable(plan *undov1.PlanResponse) *undov1.PlanResponse {
	plan = proto.CloneOf(plan)
	rest := plan.GetOperations()
	plan.Operations = nil
	for _, s := range plan.GetSteps() {
		own := rest[:min(int(s.GetOperations()), len(rest))]
		rest = rest[len(own):]
		updatesSecret := s.GetAction() == undov1.Action_ACTION_UPDATE && strings.HasPrefix(s.GetObject(), "secret/")
		if updatesSecret || s.GetAction() == undov1.Action_ACTION_CREATE {
			s.Operations = 0
		} else {
			plan.Operations = append(plan.Operations, own...)
		}
	}
	return plan
}

// PrintPlan writes the diffs, then the list of objects, and last what the user must know.
func PrintPlan(out io.Writer, plan *undov1.PlanResponse) error {
	var diffs, steps, warnings, missing strings.Builder
	for _, s := range plan.GetSteps() {
		object := qualified(s.GetNamespace(), s.GetObject())
		row(&diffs, "=== "+object)
		diffs.WriteString(s.GetDiff() + "\n")
		verb := strings.ToLower(strings.TrimPrefix(s.GetAction().String(), "ACTION_"))
		row(&steps, strings.TrimSuffix(fmt.Sprintf("  %s %s: %s", verb, object, s.GetSummary()), ": "))
	}
	if plan.GetRemaining() > 0 {
		row(&steps, fmt.Sprintf("  and %d more objects in later transactions", plan.GetRemaining()))
	}
	for _, n := range plan.GetNotes() {
		to := &warnings
		if n.GetMissing() {
			to = &missing
		}
		if n.GetObject() == "" {
			row(to, "  "+n.GetMessage())
		} else {
			row(to, "  "+qualified(n.GetNamespace(), n.GetObject())+": "+n.GetMessage())
		}
	}
	if slices.ContainsFunc(plan.GetNotes(), (*undov1.Note).GetSkipped) {
		row(&missing, fmt.Sprintf("  `muster undo %d --skipped` prints the manifests of the objects that are not restored, except Secrets.", plan.GetId()))
	}
	row(&diffs, fmt.Sprintf("Undo of change %d, made at %s by %s:", plan.GetId(), localTime(plan.GetTime()), cmp.Or(plan.GetUser(), "an unknown user")))
	text := diffs.String() + cmp.Or(steps.String(), "  no objects to change\n")
	if warnings.Len() > 0 {
		text += "\nWarnings:\n" + warnings.String()
	}
	if missing.Len() > 0 {
		text += "\nCannot be restored:\n" + missing.String()
	}
	_, err := io.WriteString(out, text)
	return err
}
