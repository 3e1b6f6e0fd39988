package filesync

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/threeway"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/scope"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/sdk"
)

const (
	// DigestAnnotation is on the PVC of a relative path. It has the digest that the local files had when they were copied, or
	// when the user chose to ignore them.
	DigestAnnotation = metakey.ComposeSourceDigest
	// NoFiles is the digest of an empty or missing directory.
	NoFiles = "empty"

	listKey = "list"
	// digestKey has the PVC's DigestAnnotation at the time of the list. An import changes only the annotation.
	digestKey = "digest"
)

// secretName names the Secret with a PVC's list. Digests can reveal short passwords, so a ConfigMap would not do.
func secretName(claim string) string { return claim + ".files" }

// stored returns a PVC's list, and the digest at its time. The list has no entries if there is none.
func stored(s watched.Snapshot, claim *corev1.PersistentVolumeClaim) (_ threeway.List, digest string, _ error) {
	secret, exists := s.Get(watched.Key{Kind: "Secret", Name: secretName(claim.Name)}).(*corev1.Secret)
	if !exists {
		return threeway.List{}, "", nil
	}
	list, err := threeway.Decode(secret.Data[listKey])
	if err != nil {
		return list, "", fmt.Errorf("read the list of copied files in Secret %s: %w: upgrade muster, or delete the Secret", secret.Name, err)
	}
	return list, string(secret.Data[digestKey]), nil
}

// store writes a PVC's list and digest in one transaction. The PVC owns the Secret.
func store(ctx context.Context, sc *scope.Scope, name string, list threeway.List, digest string) error {
	claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, sc.API, sc.Namespace, name)
	if err != nil {
		return err
	}
	secret, err := sdk.Get[*corev1.Secret](ctx, sc.API, sc.Namespace, secretName(name))
	isNew := apierrors.IsNotFound(err)
	if isNew {
		secret = &corev1.Secret{Namespace: sc.Namespace, Name: secretName(name), Labels: sc.Labels()}
	} else if err != nil {
		return err
	}
	secret.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "PersistentVolumeClaim", Name: name, UID: claim.UID}}
	secret.Data = map[string][]byte{listKey: list.Encode(), digestKey: []byte(digest)}
	ops := []sdk.Operation{sdk.UpdateOp(secret)}
	if isNew {
		ops = []sdk.Operation{sdk.CreateOp(secret)}
	}
	if digest != claim.Annotations[DigestAnnotation] {
		patch := txn.MetadataPatch("annotations", map[string]any{DigestAnnotation: digest})
		ops = append(ops, sdk.PatchOp[*corev1.PersistentVolumeClaim](sc.Namespace, name, "", types.MergePatchType, patch))
	}
	return sc.Commit(ctx, []txn.Step{{Subject: watched.KeyOf(secret).String(), Ops: ops}})
}
