package restore

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/localvolume"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// audit begins the audit record of a write, and returns the function that records its result.
func (n *namespace) audit(ctx context.Context, verb string, t objects.Target, name string) func(error) {
	return n.config.Audit(ctx, audit.Call{
		Verb: verb, Resource: t.Kind.GroupResource(), Namespace: t.Namespace, Name: name,
		Version: t.Kind.GVK.Version,
		URI:     volumev1.RestoreService_RestoreNamespace_FullMethodName,
	})
}

func (n *namespace) create(ctx context.Context, t objects.Target, obj registry.Object) error {
	done := n.audit(ctx, "create", t, obj.GetName())
	_, err := n.objects.Create(ctx, t, obj, false)
	done(err)
	return err
}

// update reserves a retained volume for its PVC.
func (n *namespace) update(ctx context.Context, step plan.Step) error {
	kind, _ := n.objects.Kinds().ByKind(step.After.GroupVersionKind()) // Built-in kinds are always served.
	target := objects.Target{Kind: kind, Name: step.After.GetName()}
	patch, err := json.Marshal(step.Patches[0].Body)
	if err != nil {
		return err
	}
	done := n.audit(ctx, "patch", target, target.Name)
	_, err = n.objects.Patch(ctx, target, objects.Patch{Type: types.MergePatchType, Data: patch}, false)
	done(err)
	return err
}

// restoreObject creates an object, and reports whether workloads depend on that.
func (n *namespace) restoreObject(ctx context.Context, step plan.Step, out *report) (essential bool, err error) {
	m := step.After
	kind, ok := n.objects.Kinds().ByKind(m.GroupVersionKind())
	if !ok {
		return false, fmt.Errorf("version %s is not served", m.GetAPIVersion())
	}
	text, err := m.MarshalJSON()
	if err != nil {
		return true, err
	}
	obj := kind.New()
	if _, err := codec.DecodeJSON(text, obj, kind.GVK, codec.Ignore); err != nil {
		// An object that an earlier release stored may exceed a limit, and cannot be fixed in the backup.
		return kind.Resource == "persistentvolumeclaims" || kind.Resource == "namespaces", err
	}
	target := objects.Target{Kind: kind, Namespace: m.GetNamespace()}
	switch o := obj.(type) {
	case *corev1.PersistentVolumeClaim:
		return true, n.restoreClaim(ctx, target, o, step.Data)
	case *corev1.Namespace:
		err := n.create(ctx, target, o)
		n.createdNamespace = err == nil
		return true, err
	case *corev1.ServiceAccount:
		err := n.create(ctx, target, o)
		// The default ServiceAccount of a new namespace lacks the imagePullSecrets.
		if apierrors.IsAlreadyExists(err) && n.createdNamespace && o.Name == "default" {
			target.Name = o.Name
			_, err = n.objects.Patch(ctx, target, objects.Patch{Type: types.MergePatchType, Data: text}, false)
		}
		return false, err
	case *corev1.Service:
		err := n.create(ctx, target, o)
		if !apierrors.IsInvalid(err) {
			return false, err
		}
		clearAllocations(o) // The cluster has other CIDRs or ports, or a Service has taken them since the plan.
		out.Message = strings.TrimSpace(out.Message + " The Service gets new IP addresses and node ports.")
	case *corev1.Secret:
		if o.Type == corev1.SecretTypeServiceAccountToken { // The token was issued to another ServiceAccount.
			o.Data = nil
			delete(o.Annotations, corev1.ServiceAccountUIDKey)
		}
	case *rbacv1.RoleBinding:
		for i, subject := range o.Subjects {
			o.Subjects[i] = moveSubject(subject, n.saved.Namespace, n.into)
		}
	}
	return false, n.create(ctx, target, obj)
}

// moveSubject returns a subject that names the ServiceAccounts of the namespace to, instead of those of from. Otherwise
// the original's pods would get the permissions in a copy, and the copy's pods would lack them.
func moveSubject(s rbacv1.Subject, from, to string) rbacv1.Subject {
	const users = "system:serviceaccount:"
	const groups = "system:serviceaccounts:"
	account, isAccount := strings.CutPrefix(s.Name, users+from+":")
	switch {
	case s.Namespace == from && s.Kind == rbacv1.ServiceAccountKind:
		s.Namespace = to
	case s.Kind == rbacv1.UserKind && isAccount:
		s.Name = users + to + ":" + account
	case s.Kind == rbacv1.GroupKind && s.Name == groups+from:
		s.Name = groups + to
	}
	return s
}

// clearAllocations removes the cluster-wide allocations from a Service.
func clearAllocations(s *corev1.Service) {
	if s.Spec.ClusterIP != corev1.ClusterIPNone {
		s.Spec.ClusterIP = ""
		s.Spec.ClusterIPs = nil
	}
	s.Spec.HealthCheckNodePort = 0
	for i := range s.Spec.Ports {
		s.Spec.Ports[i].NodePort = 0
	}
}

// restoreClaim creates a PVC, and requests its data if that comes from a backup.
func (n *namespace) restoreClaim(ctx context.Context, target objects.Target, claim *corev1.PersistentVolumeClaim, data *plan.Saved) error {
	if data == nil {
		return n.create(ctx, target, claim)
	}
	claim = awaiting(n.replica.Store().View(), claim, n.data[data.Snapshot].volume, data.Snapshot)
	if err := n.create(ctx, target, claim); err != nil {
		return err
	}
	return n.requestData(ctx, claim.Name, data.Snapshot)
}

// requestData requests the data of a PVC that waits for a snapshot, unless an earlier call has.
func (n *namespace) requestData(ctx context.Context, name, snapshot string) error {
	view, err := n.replica.Read(ctx)
	if err != nil {
		return err
	}
	live := stored.Get[corev1.PersistentVolumeClaim](view, claims, n.into, name)
	if live == nil || live.DeletionTimestamp != nil {
		return fmt.Errorf("PVC %s/%s was deleted", n.into, name)
	}
	r, pending := requestOf(view, string(live.UID))
	switch {
	case pending: // This server takes the request over, so that it can report the progress.
		r.Server = n.config.Name
	case live.Annotations[localvolume.AnnotationRestore] != snapshot:
		return fmt.Errorf("PVC %s/%s has changed", n.into, name)
	default:
		r = n.data[snapshot].request
		r.Claim = ref{Namespace: live.Namespace, Name: live.Name, UID: live.UID}
	}
	if err := n.apply(ctx, r.put()...); err != nil {
		return err
	}
	n.requested = append(n.requested, r)
	return nil
}
