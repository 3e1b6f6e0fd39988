package apply

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

// recorder keeps the record of a tracked apply. The recorder of any other apply is nil.
type recorder struct {
	store   *revision.Store
	content revision.Content
	// claim is nil until the revision is claimed, and if the cluster keeps no records.
	claim *revision.Claim
}

// claim returns the deployment of the revision, which may be nil.
func (cfg Config) claim() *revision.Claim {
	if cfg.recorder == nil {
		return nil
	}
	return cfg.recorder.claim
}

// newRecorder rejects a stale request, and a Git source that may not deploy.
func (cfg Config) newRecorder(ctx context.Context, content revision.Content) (*recorder, error) {
	store, err := revision.Open(ctx, cfg.Client, cfg.Inventory.Application())
	if err != nil {
		return nil, err
	}
	return &recorder{store: store, content: content}, store.Check(ctx, cfg.Request)
}

// claimRevision makes the manifests the newest revision.
func (cfg Config) claimRevision(ctx context.Context) (err error) {
	r := cfg.recorder
	if r == nil || cfg.DryRun {
		return nil
	}
	r.claim, err = r.store.Claim(ctx, cfg.Request, r.content)
	return err
}

// finishRevision stores the outcome of the apply, and returns its error.
func (cfg Config) finishRevision(ctx context.Context, declared inventory.Set, failure error) error {
	clusterScoped := inventory.Set{}
	for ref := range declared {
		ref.Namespace = ""
		clusterScoped.Insert(ref)
	}
	return cfg.claim().Finish(ctx, failure, func(o application.Object) bool {
		ref := inventory.Ref{Group: o.Group, Kind: o.Kind, Namespace: o.Namespace, Name: o.Name}
		return declared.Has(ref) || clusterScoped.Has(ref)
	})
}

// contentOf returns what a revision keeps of manifests.
func (cfg Config) contentOf(manifests []manifest.Manifest, served []sdk.Kind) revision.Content {
	content := revision.Content{Namespace: cfg.Namespace, Manager: cfg.Manager, CheckRollouts: cfg.CheckRollouts}
	served = expectationsOf(manifests).with(served)
	var omitted []byte
	for _, m := range manifests {
		namespace := cmp.Or(m.Namespace, cfg.Namespace)
		switch {
		case cfg.keepsInRevision(m.GroupKind(), namespace, served):
			content.Objects = append(content.Objects, m.JSON)
		case m.Group == "" && m.Kind == "Secret": // The digest must not confirm a guess at its values.
			omitted = fmt.Appendf(omitted, "%q%q", namespace, m.Name)
		default:
			omitted = append(omitted, m.JSON...)
		}
	}
	if omitted != nil {
		content.Omitted = fmt.Sprintf("%x", sha256.Sum256(omitted))
	}
	return content
}

// keepsInRevision reports whether a revision may have an object. The editors of the record's namespace can read and
// change its revisions, and an administrator may deploy them, so they have only what such an editor could write.
func (cfg Config) keepsInRevision(kind schema.GroupKind, namespace string, served []sdk.Kind) bool {
	if cfg.Inventory.Namespace == gitstatus.AdminNamespace {
		return true
	}
	isNamespaced := slices.ContainsFunc(served, func(k sdk.Kind) bool { return k.GroupKind() == kind && k.Namespaced })
	needsAdmin := kind.Group == rbacv1.GroupName || slices.Contains(adminKinds, kind.String())
	return isNamespaced && namespace == cfg.Inventory.Namespace && !needsAdmin
}

var adminKinds = []string{"ResourceQuota", "LimitRange", "Endpoints", "EndpointSlice.discovery.k8s.io"}

// RollBack applies the content of an earlier revision as cfg.Request says, and waits until it works. It starts no task,
// and leaves the objects that revisions omit as they are. It returns the objects that a Prune must keep.
func RollBack(ctx context.Context, cfg Config, content revision.Content) (inventory.Set, error) {
	cfg.Namespace = content.Namespace
	cfg.Manager = content.Manager
	cfg.CheckRollouts = content.CheckRollouts
	cfg.Options = []sdk.WriteOption{sdk.Force()}
	cfg.Preflight = true
	cfg.Wait = !cfg.DryRun
	cfg.restored = &content
	served, err := cfg.kinds(ctx)
	if err != nil {
		return nil, err
	}
	manifests, err := cfg.manifestsOf(content, served)
	if err != nil {
		return nil, err
	}
	if err := cfg.checkClaimsExist(ctx, manifests); err != nil {
		return nil, err
	}
	tracked, err := cfg.Inventory.Objects(ctx)
	if err != nil {
		return nil, err
	}
	manifests, cfg.untouched = withoutAccess(manifests, cfg.Namespace, tracked)
	for ref := range tracked {
		if !cfg.keepsInRevision(schema.GroupKind{Group: ref.Group, Kind: ref.Kind}, ref.Namespace, served) {
			cfg.untouched.Insert(ref)
		}
	}
	return inventory.Declare(manifests, cfg.Namespace).Union(cfg.untouched), Run(ctx, cfg, manifests)
}

// skipsInRollback reports whether an object may start work. A hook of a custom kind can be a workflow.
func skipsInRollback(m manifest.Manifest) bool {
	return isTask(m) || (isHook(m) && sdk.IsCustom(m.GroupVersionKind))
}

// SkippedTasks returns the names of a revision's tasks, which a rollback does not start.
func SkippedTasks(content revision.Content) (names []string) {
	for _, object := range content.Objects {
		parsed, _ := manifest.Source{}.Parse(object, "revision") // RollBack reports a damaged object.
		for _, m := range parsed {
			if skipsInRollback(m) {
				names = append(names, cmp.Or(m.Name, m.Prefix))
			}
		}
	}
	return names
}

func isClaim(m manifest.Manifest) bool { return m.GroupKind().String() == "PersistentVolumeClaim" }

// checkClaimsExist keeps a rollback from starting a workload with an empty volume.
func (cfg Config) checkClaimsExist(ctx context.Context, manifests []manifest.Manifest) error {
	var errs []error
	for _, m := range manifests {
		if !isClaim(m) || isHook(m) {
			continue
		}
		_, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, cfg.Client, cmp.Or(m.Namespace, cfg.Namespace), m.Name)
		if apierrors.IsNotFound(err) {
			err = fmt.Errorf("%s no longer exists: restore it first with `muster restore pvc/%s -n %s`", inNamespace(m), m.Name, cmp.Or(m.Namespace, cfg.Namespace))
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (cfg Config) manifestsOf(content revision.Content, served []sdk.Kind) (manifests []manifest.Manifest, err error) {
	for _, object := range content.Objects {
		parsed, err := manifest.Source{}.Parse(object, "revision")
		if err != nil { // The error could quote a password.
			return nil, errors.New("the stored revision has a damaged object")
		}
		manifests = append(manifests, parsed...)
	}
	for i, m := range manifests {
		if !cfg.keepsInRevision(m.GroupKind(), cmp.Or(m.Namespace, cfg.Namespace), served) {
			return nil, fmt.Errorf("the stored revision has %s, whose kind is no longer served, or which no revision may have", inNamespace(m))
		}
		manifests[i].From = fmt.Sprintf("revision %d", cfg.Request.Restores)
	}
	return manifests, nil
}
