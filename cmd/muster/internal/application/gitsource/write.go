package gitsource

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psaapi "k8s.io/pod-security-admission/api"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/sdk"
)

// write stores the spec, a new request and all missing objects in one transaction. Existing objects keep the user's
// changes, such as the runner's resources.
func (a *addition) write(ctx context.Context) error {
	err := a.commit(ctx)
	if apierrors.IsAlreadyExists(err) {
		// Sources share a namespace, which the addition of another source may have just created.
		err = a.commit(ctx)
	}
	return explainRejection(a.spec.ID, err)
}

func (a *addition) commit(ctx context.Context) error {
	tx, first, err := a.transaction(ctx)
	if err != nil {
		return err
	}
	done, err := tx.Commit(ctx, a.API)
	if err != nil {
		return err
	}
	for _, warning := range done.Warnings {
		a.warn("%s", warning)
	}
	a.secret, err = sdk.Stored[*corev1.Secret](done, first)
	if err != nil {
		return err
	}
	a.stored.configMap, err = sdk.Stored[*corev1.ConfigMap](done, first+1)
	return err
}

// transaction returns the writes, and the index of the Secret's operation, which precedes that of the settings.
func (a *addition) transaction(ctx context.Context) (*sdk.Transaction, int, error) {
	var tx sdk.Transaction
	_, err := a.metadataOf(ctx, a.spec.newNamespace())
	if apierrors.IsNotFound(err) {
		tx.Create(a.spec.newNamespace())
	} else if err != nil && !apierrors.IsForbidden(err) {
		return nil, 0, err
	}
	missing, err := a.creations(ctx, a.spec.runnerObjects())
	if err != nil {
		return nil, 0, err
	}
	if a.secret == nil {
		a.secret = &corev1.Secret{ObjectMeta: a.spec.meta()}
	}
	if a.stored == nil {
		a.stored, err = a.newSource(ctx)
		if err != nil {
			return nil, 0, err
		}
	}
	a.secret.Data = a.spec.Secrets
	if err := a.stored.prepareRequest(poll); err != nil {
		return nil, 0, err
	}
	a.stored.configMap.Data[settings.Key] = a.spec.Settings.Encode()
	first := tx.Len()
	tx.Add(createOrUpdate(a.secret), createOrUpdate(a.stored.configMap))
	tx.Add(missing...)
	return &tx, first, nil
}

// newSource reads any status that has outlived its settings, so that the first request does not look finished.
func (a *addition) newSource(ctx context.Context) (*Source, error) {
	status, err := a.readStatus(ctx, a.spec.ID)
	return &Source{ID: a.spec.ID, Status: status, configMap: &corev1.ConfigMap{ObjectMeta: a.spec.meta()}}, err
}

func createOrUpdate(object sdk.Object) sdk.Operation {
	if object.GetUID() == "" {
		return sdk.CreateOp(object)
	}
	return sdk.UpdateOp(object)
}

func (a *addition) creations(ctx context.Context, objects []sdk.Object) (operations []sdk.Operation, err error) {
	for _, object := range objects {
		live, err := a.metadataOf(ctx, object)
		switch {
		case apierrors.IsNotFound(err):
			operations = append(operations, sdk.CreateOp(object))
		case err != nil:
			return nil, err
		case !a.spec.owns(live):
			return nil, errUnrelated(object)
		case live.DeletionTimestamp != nil:
			return nil, fmt.Errorf("%s is still being deleted: repeat the command when it is gone", describe(object))
		}
	}
	return operations, nil
}

func (c *Client) metadataOf(ctx context.Context, object sdk.Object) (*metav1.PartialObjectMetadata, error) {
	return sdk.MetadataOf(c.API, sdk.TypeName(object)).Get(ctx, object.GetNamespace(), object.GetName())
}

func errUnrelated(object sdk.Object) error {
	return fmt.Errorf("%s already exists, and does not belong to this source: choose another name for the source", describe(object))
}

func explainRejection(id ID, err error) error {
	switch {
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		return fmt.Errorf("another client changed source %s at the same time: repeat the command", id.Name)
	case apierrors.IsForbidden(err) && id.isAdmin():
		return forbidden(err, "You need the role cluster-admin for this source")
	case apierrors.IsForbidden(err):
		return forbidden(err, "A source needs an active namespace with free quota, in which you have the role admin")
	}
	return err
}

// forbidden adds advice to a denial, and keeps its type.
func forbidden(denial error, advice string) error {
	message := sdk.Reason(denial) + "\nNothing was changed. " + advice
	return &apierrors.StatusError{ErrStatus: metav1.Status{Reason: metav1.StatusReasonForbidden, Message: message}}
}

// warnOfNamespace reports a namespace that grants more than the user may expect. It skips what it cannot read.
func (a *addition) warnOfNamespace(ctx context.Context) {
	name := a.spec.Namespace
	if a.spec.isAdmin() {
		a.warn("anyone who can push to the repository controls the cluster")
		bindings, err := sdk.List[*rbacv1.RoleBinding](ctx, a.API, sdk.ListOptions{Namespace: name, Limit: 1})
		if err == nil && len(bindings.Items) > 0 {
			a.warn("anyone who can edit namespace %s controls the cluster: check `kubectl get rolebindings -n %[1]s`", name)
		}
		return
	}
	namespace, err := a.metadataOf(ctx, a.spec.newNamespace())
	if err != nil {
		return
	}
	enforced := psaapi.Level(namespace.Labels[psaapi.EnforceLevelLabel])
	current, _ := a.API.FeatureLevel(ctx) // An unknown level counts as a low one.
	if enforced == psaapi.LevelPrivileged || (enforced == "" && current < level.NamespaceBoundary) {
		a.warn("namespace %s allows privileged pods, so a commit can take over a node: to prevent that, run "+
			"`kubectl label --overwrite namespace %[1]s %s=baseline`", name, psaapi.EnforceLevelLabel)
	}
}
