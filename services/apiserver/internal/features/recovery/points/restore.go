package points

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/transfer"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// writeTimeout bounds the writes that start a restore, and each later step.
const writeTimeout = 30 * time.Second

// job is the restore of one point.
type job struct {
	*Service
	// method is the RPC, for the audit log.
	method   string
	request  *recoveryv1.RestoreRequest
	response *recoveryv1.RestoreResponse
	view     state.View
	// namespace and present are the namespace and the PVC that the request names, or nil if they do not exist.
	namespace *corev1.Namespace
	present   *claim
	// keepFormer means that the trash would not keep the data that is replaced.
	keepFormer bool
	// trashDays is for how long the trash keeps that data otherwise.
	trashDays int
	// together names the PVCs of a moment's target. It is nil for a single point.
	together []string
	// anyEntry admits an entry of the trash that another PVC had.
	anyEntry bool
	// disposable means that a failure deletes the new PVC, because the point keeps its data.
	disposable bool
	planned    creation
}

// Restore implements RecoveryService.
func (s *Service) Restore(ctx context.Context, r *recoveryv1.RestoreRequest) (_ *recoveryv1.RestoreResponse, err error) {
	j := &job{Service: s, method: recoveryv1.RecoveryService_Restore_FullMethodName, request: r, response: &recoveryv1.RestoreResponse{}}
	done := j.audit(ctx, claims, "restore", r.GetClaim())
	defer func() { done(err) }()
	ctx = objects.WithManager(ctx, transfer.Manager)
	j.planned, err = j.plan(ctx)
	if err == nil && !r.GetDryRun() {
		err = s.start(ctx, []*job{j}, &replacement{})
	}
	if err != nil {
		return nil, rpc.Refused(err)
	}
	return j.response, nil
}

// audit begins the audit record of a creation, and returns the function that records its result.
func (j *job) audit(ctx context.Context, resource, subresource, name string) func(error) {
	query := url.Values{"point": {fmt.Sprintf("%.400s", j.request.GetPoint())}, "inPlace": {strconv.FormatBool(j.request.GetInPlace())}}
	if j.request.GetDryRun() {
		query.Set("dryRun", metav1.DryRunAll)
	}
	uri := j.method
	if j.request.GetPoint() != "" {
		uri += "?" + query.Encode()
	}
	return j.Audit(ctx, audit.Call{URI: uri, Version: "v1",
		Verb: "create", Resource: corev1.Resource(resource), Subresource: subresource,
		Namespace: fmt.Sprintf("%.253s", j.request.GetNamespace()), Name: fmt.Sprintf("%.253s", name)})
}

func (j *job) effect(format string, args ...any) {
	j.response.Effects = append(j.response.Effects, fmt.Sprintf(format, args...))
}

func (j *job) warn(text string) { j.response.Warnings = append(j.response.Warnings, text) }

// plan checks the restore, and describes it in the response.
func (j *job) plan(ctx context.Context) (planned creation, err error) {
	r := j.request
	if r.GetNamespace() == "" || r.GetClaim() == "" {
		return planned, status.Error(codes.InvalidArgument, "namespace and claim are required")
	}
	j.view, err = j.read(ctx, "create", r.GetNamespace(), "")
	if err != nil {
		return planned, err
	}
	j.namespace = stored.Get[corev1.Namespace](j.view, namespaces, "", r.GetNamespace())
	j.present = claimOf(j.view, r.GetNamespace(), r.GetClaim())
	j.response.Target = j.targetName()
	var changes []objects.Change
	switch {
	case len(validation.IsDNS1123Subdomain(j.response.GetTarget())) > 0:
		return planned, status.Error(codes.InvalidArgument,
			"a PVC's name has up to 253 lowercase letters, digits, hyphens and dots, and begins and ends with a letter or a digit")
	case r.GetInPlace() && j.present == nil:
		return planned, rejection("PVC %s does not exist, so it has no data to replace: restore it as a new PVC", r.GetClaim())
	case j.namespace == nil:
		j.effect("Namespace %q is created.", r.GetNamespace())
		changes = append(changes, objects.Change{Target: j.target(namespaces, "", ""), Create: j.newNamespace()})
	case j.namespace.DeletionTimestamp != nil:
		return planned, rejection("namespace %s is being deleted: restore the volume when the namespace is gone", r.GetNamespace())
	case claimOf(j.view, r.GetNamespace(), j.response.GetTarget()) != nil:
		return planned, rejection("PVC %s exists: choose another name", j.response.GetTarget())
	}
	planned, err = j.resolve(ctx)
	if err != nil {
		return planned, err
	}
	if j.present == nil && retainedVolume(j.view, r.GetNamespace(), r.GetClaim()) != "" {
		j.warn("A retained PersistentVolume has the data that PVC " + r.GetClaim() + " had when it was deleted, which may be newer.")
	}
	if planned.claim.Name != r.GetClaim() {
		metav1.SetMetaDataAnnotation(&planned.claim.ObjectMeta, annotationCopyOf, r.GetClaim())
	}
	changes = append(changes, objects.Change{Target: j.target(claims, r.GetNamespace(), ""), Create: planned.claim})
	if _, err := j.Objects.Transact(ctx, changes, true); err != nil {
		return planned, j.explainQuota(err)
	}
	if r.GetInPlace() {
		return planned, j.planReplacement(ctx)
	}
	j.effect("No data is replaced, and no pod stops.")
	return planned, nil
}

// explainQuota says why an in-place restore creates a PVC, if a ResourceQuota has rejected that PVC.
func (j *job) explainQuota(err error) error {
	if !j.request.GetInPlace() || cause.OfRejection(err).Code != finding.QuotaExceeded {
		return err
	}
	return rejection("%v. A restore prepares the data of each PVC in a second PVC: raise the quota until the restore is complete", err)
}

func (j *job) targetName() string {
	r := j.request
	if r.GetTarget() != "" {
		return r.GetTarget()
	}
	if j.present == nil {
		return r.GetClaim()
	}
	suffix := "-restored"
	if r.GetInPlace() { // This PVC ends up with the former data.
		suffix = "-swap"
	}
	base := strings.TrimRight(fmt.Sprintf("%.230s", r.GetClaim()), ".-") + suffix
	name := base
	for i := 2; claimOf(j.view, r.GetNamespace(), name) != nil; i++ {
		name = base + "-" + strconv.Itoa(i)
	}
	return name
}

func (j *job) newNamespace() *corev1.Namespace {
	return &corev1.Namespace{Name: j.request.GetNamespace()}
}

// start creates the jobs' PVCs, and stores r with the jobs that restore in place. It makes all of its writes even if the
// caller disconnects.
func (s *Service) start(ctx context.Context, jobs []*job, r *replacement) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout*time.Duration(len(jobs)))
	defer cancel()
	if first := jobs[0]; first.namespace == nil {
		if err := first.create(ctx, namespaces, first.newNamespace()); err != nil {
			return err
		}
	}
	var inPlace []*job
	for i, j := range jobs {
		if err := j.planned.start(ctx); err != nil {
			return s.abandon(ctx, jobs[:i], j.explainQuota(err))
		}
		if j.request.GetInPlace() {
			inPlace = append(inPlace, j)
		}
	}
	if len(inPlace) == 0 {
		return nil
	}
	if err := s.requestReplacement(ctx, inPlace, r); err != nil {
		return status.Errorf(codes.Aborted, "PVC %s gets the data, but replacing the data of PVC %s could not be requested: %v",
			inPlace[0].planned.claim.Name, inPlace[0].present.Name, err)
	}
	return nil
}

// abandon deletes the copies of a restore that could not start, and returns the cause.
func (s *Service) abandon(ctx context.Context, started []*job, cause error) error {
	for _, j := range started {
		if j.disposable && j.request.GetInPlace() { // A copy that stays is listed as a restore point.
			_, _ = s.Objects.Delete(ctx, s.target(claims, j.request.GetNamespace(), j.planned.claim.Name), metav1.DeleteOptions{})
		}
	}
	return cause
}

// create creates an object as the caller.
func (j *job) create(ctx context.Context, resource string, obj registry.Object) error {
	done := j.audit(ctx, resource, "", obj.GetName())
	_, err := j.Objects.Create(ctx, j.target(resource, obj.GetNamespace(), ""), obj, false)
	done(err)
	return err
}
