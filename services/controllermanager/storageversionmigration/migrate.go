package storageversionmigration

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	storagemigrationv1 "k8s.io/api/storagemigration/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/sdk"
)

// maxConcurrency limits the concurrent writes, which share Raft rounds.
const maxConcurrency = 16

// migrate runs a migration to completion. After a transient error it starts over, and rewriting an already
// migrated object changes nothing.
func (c *Controller) migrate(ctx context.Context, m *storagemigrationv1.StorageVersionMigration, k sdk.Kind) error {
	def, err := c.getCRD(ctx, k)
	if err != nil {
		return err
	}
	objects := sdk.MetadataOf(c.client, k.Type)
	// Whatever is written from now on is in the new version.
	all, err := objects.List(ctx, sdk.ListOptions{})
	if err != nil {
		return err
	}
	m.Status.ResourceVersion = cmp.Or(m.Status.ResourceVersion, all.ResourceVersion)
	meta.SetStatusCondition(&m.Status.Conditions, metav1.Condition{
		Type: string(storagemigrationv1.MigrationRunning), Status: metav1.ConditionTrue, Reason: "MigrationRunning",
		Message: fmt.Sprintf("The migration is running for %d objects", len(all.Items)),
	})
	if m, err = sdk.UpdateStatus(ctx, c.client, m); err != nil {
		return err
	}
	if def, err = c.mark(ctx, def, apiextensionsv1.ConditionTrue, "MigrationRunning", fmt.Sprintf("Migration %s is running", m.Name)); err != nil {
		return err
	}
	failure := rewrite(ctx, objects, all.Items)
	if ctx.Err() != nil || sdk.IsRetryable(failure) {
		return failure
	}
	reason, message := "MigrationFailed", "The migration has failed"
	if failure == nil {
		reason, message = "MigrationSucceeded", "The migration has succeeded, and the stored versions have been updated"
		trimStoredVersions(def)
	}
	if _, err = c.mark(ctx, def, apiextensionsv1.ConditionFalse, reason, message); err != nil {
		return err
	}
	return c.end(ctx, m, failure)
}

// rewrite stores the objects again through no-op patches. It skips concurrently updated or deleted objects.
func rewrite(ctx context.Context, objects sdk.Metadata, all []*metav1.PartialObjectMetadata) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrency)
	for _, obj := range all {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error {
			patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": obj.UID, "resourceVersion": obj.ResourceVersion}})
			if err != nil {
				return err
			}
			_, err = objects.Patch(ctx, obj.Namespace, obj.Name, types.MergePatchType, patch)
			if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
				return nil
			}
			return err
		})
	}
	return g.Wait()
}

// getCRD returns the CRD of a kind, or nil for a built-in kind.
func (c *Controller) getCRD(ctx context.Context, k sdk.Kind) (*apiextensionsv1.CustomResourceDefinition, error) {
	if !k.Custom() {
		return nil, nil
	}
	return sdk.Get[*apiextensionsv1.CustomResourceDefinition](ctx, c.client, "", k.Resource+"."+k.Group)
}

// mark sets the StorageMigrating condition of a CRD, which may be nil. If the CRD has changed, the conflict
// restarts the migration, since objects may have been stored in another version.
func (c *Controller) mark(ctx context.Context, def *apiextensionsv1.CustomResourceDefinition, status apiextensionsv1.ConditionStatus, reason, message string) (*apiextensionsv1.CustomResourceDefinition, error) {
	if def == nil {
		return nil, nil
	}
	next := apiextensionsv1.CustomResourceDefinitionCondition{
		Type: apiextensionsv1.StorageMigrating, Status: status, Reason: reason, Message: message,
		LastTransitionTime: metav1.Now().Rfc3339Copy(), ObservedGeneration: def.Generation,
	}
	def.Status.Conditions = append(slices.DeleteFunc(def.Status.Conditions, func(c apiextensionsv1.CustomResourceDefinitionCondition) bool {
		return c.Type == next.Type
	}), next)
	return sdk.UpdateStatus(ctx, c.client, def)
}

// trimStoredVersions reduces status.storedVersions to the storage version, so that old versions can be
// removed from the spec.
func trimStoredVersions(def *apiextensionsv1.CustomResourceDefinition) {
	if def == nil {
		return
	}
	for _, v := range def.Spec.Versions {
		if v.Storage {
			def.Status.StoredVersions = []string{v.Name}
		}
	}
}
