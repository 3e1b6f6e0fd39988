package dirimage

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/filesimage"
	"github.com/musterhq/muster/sdk"
)

// Unused images stay for a while, because an undo or a restore can bring their workloads back.
const (
	maxUnusedAge   = 7 * 24 * time.Hour
	maxUnusedBytes = 1 << 30
	maxUnusedCount = 20
)

// Collect deletes the receipts of the images that have been unused for too long. The servers then remove these images,
// because they know whether an undo or a backup needs an image. If immediately is set, Collect removes all unused images itself.
func (s *Store) Collect(ctx context.Context, isUsed func(reference string) bool, immediately bool) error {
	receipts := s.receipts()
	slices.SortStableFunc(receipts, func(a, b receipt) int { return b.CreationTimestamp.Compare(a.CreationTimestamp.Time) })
	var bytes, count int64
	for _, r := range receipts {
		used := isUsed(r.get(keyReference))
		if !used {
			size, _ := strconv.ParseInt(r.get(keyBytes), 10, 64) // Without a size, the other limits apply.
			bytes += size
			count++
		}
		since, parseErr := time.Parse(time.RFC3339, r.Annotations[annotationUnused])
		marked := parseErr == nil
		expired := marked && time.Since(since) > maxUnusedAge
		surplus := bytes > maxUnusedBytes || count > maxUnusedCount
		var err error
		switch {
		case used && marked:
			err = s.markUnused(ctx, r, nil)
		case used:
		case immediately:
			err = s.remove(ctx, r)
		case expired, surplus:
			err = sdk.Delete[*corev1.Secret](ctx, s.API, s.Namespace, r.Name, sdk.DeleteOptions{})
		case !marked:
			err = s.markUnused(ctx, r, time.Now().UTC().Format(time.RFC3339))
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	return nil
}

// markUnused removes the mark if since is nil.
func (s *Store) markUnused(ctx context.Context, r receipt, since any) error {
	patch := map[string]any{"metadata": map[string]any{"annotations": map[string]any{annotationUnused: since}}}
	_, err := sdk.MergePatch[*corev1.Secret](ctx, s.API, s.Namespace, r.Name, "", patch)
	return err
}

// remove deletes only images of the namespace. A tenant can write a receipt that an administrator's command reads.
func (s *Store) remove(ctx context.Context, r receipt) error {
	repository, manifest := r.image()
	blobs := strings.Fields(r.get(keyBlobs))
	isInvalid := func(text string) bool { return digest.Digest(text).Validate() != nil }
	isPlain := !strings.ContainsAny(repository, "%?#") && !isInvalid(manifest) && !slices.ContainsFunc(blobs, isInvalid)
	if isPlain && filesimage.InNamespace(repository, s.Namespace) {
		registry, err := s.Connect()
		if err != nil {
			return err
		}
		if err := registry.Remove(ctx, repository, manifest, blobs); err != nil {
			return err
		}
	}
	return sdk.Delete[*corev1.Secret](ctx, s.API, s.Namespace, r.Name, sdk.DeleteOptions{})
}
