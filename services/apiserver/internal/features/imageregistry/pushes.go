package imageregistry

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/musterhq/muster/internal/model/buildimage"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry/unused"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// pushesTable maps NAME@DIGEST to an unused.Push. Everything that gives an image a new purpose
// rewrites the entry, and a removal requires that the entry is unchanged.
const pushesTable = "_imagepushes"

// reuseHeader says that the client will deploy a build that it finds, instead of uploading it.
const reuseHeader = "Muster-Reuse"

// errChanged means that a precondition has failed.
var errChanged = errors.New("the images have changed meanwhile")

func imageKey(name string, d digest.Digest) string { return name + "@" + d.String() }

func putPush(key string, push unused.Push) *storev1.Operation {
	put := operation(pushesTable, key, storev1.Action_ACTION_PUT, "")
	put.Value, _ = json.Marshal(push) // The type always encodes.
	return put
}

// pushOf returns an image's last push, and the revision of that entry or 0.
func pushOf(view state.View, key string) (push unused.Push, revision uint64) {
	entry, ok := view.Get(state.Key{Resource: pushesTable, Name: key})
	if !ok {
		return push, 0
	}
	_ = json.Unmarshal(entry.Value(), &push) // The zero value has the longest grace period.
	return push, entry.ModRevision
}

func present(table, key string) *storev1.Operation {
	check := operation(table, key, storev1.Action_ACTION_UNSPECIFIED, "")
	check.Precondition = storev1.Precondition_PRECONDITION_PRESENT
	return check
}

// recordPush returns the operations that record the push of a manifest. They fail if a part of an index is removed first.
func recordPush(view state.View, name, tag string, put manifest) []*storev1.Operation {
	operations := []*storev1.Operation{putPush(imageKey(name, put.digest), unused.Push{Order: view.Revision(), Tag: tag})}
	for _, part := range put.references().parts() {
		key := imageKey(name, part)
		if _, ok := view.Get(state.Key{Resource: manifestsTable, Name: key}); ok {
			operations = append(operations, present(manifestsTable, key), putPush(key, unused.Push{Order: view.Revision(), Part: true}))
		} else if last, _ := pushOf(view, key); last.Removed {
			operations = append(operations, present(manifestsTable, key))
		}
	}
	return operations
}

// renew counts a lookup as a push if the client will skip that push: the lookup of a build, or of a part for a new index.
// It returns errNotFound if the image has just been removed.
func (n names) renew(req *http.Request, to target, d digest.Digest) error {
	key := imageKey(to.name, d)
	view := n.replica.Store().View()
	last, _ := pushOf(view, key)
	push := unused.Push{Order: view.Revision()}
	check := present(manifestsTable, key)
	switch {
	case req.Header.Get(reuseHeader) != "" && buildimage.IsTag(to.name, to.reference):
		push.Tag = to.reference
		check = present(tagsTable, to.name+":"+to.reference)
	case req.Method != http.MethodHead || !to.byDigest():
		return nil
	case !last.Part:
		return n.checkListed(req.Context(), to.name, d)
	}
	err := n.apply(req.Context(), check, putPush(key, push))
	if errors.Is(err, errChanged) {
		return errNotFound
	}
	return err
}

// checkListed returns errNotFound for a manifest that only remains on the disk, so that a client pushes it again.
func (n names) checkListed(ctx context.Context, name string, d digest.Digest) error {
	view, err := n.read(ctx)
	if err != nil {
		return nil //nolint:nilerr // A digest can be pulled without a leader, and a push then fails anyway.
	}
	if _, ok := view.Get(state.Key{Resource: manifestsTable, Name: imageKey(name, d)}); ok {
		return nil
	}
	for range holders(view, d) {
		return nil
	}
	return errNotFound
}

// imagesIn returns the images of a view, without their parts.
func imagesIn(view state.View) []unused.Image {
	images := map[string]unused.Image{}
	describe := func(name string, d digest.Digest, added uint64) unused.Image {
		image := unused.Image{Name: name, Digest: d}
		image.Push, image.Revision = pushOf(view, imageKey(name, d))
		if image.Revision == 0 {
			image.Push.Order = added
		}
		return image
	}
	for entry := range view.List(manifestsTable, "") {
		name, d, _ := strings.CutLast(entry.Key.Name, "@")
		image := describe(name, digest.Digest(d), entry.ModRevision)
		image.Subject = digest.Digest(entry.Value())
		images[entry.Key.Name] = image
	}
	for entry := range view.List(tagsTable, "") {
		name, tag, _ := strings.CutLast(entry.Key.Name, ":")
		d := digest.Digest(entry.Value())
		image, ok := images[imageKey(name, d)]
		if !ok { // The state is a backup's, or the tag was pushed during the deletion of its manifest.
			image = describe(name, d, entry.ModRevision)
		}
		image.Tags = append(image.Tags, tag)
		images[imageKey(name, d)] = image
	}
	sorted := make([]unused.Image, 0, len(images))
	for _, key := range slices.Sorted(maps.Keys(images)) {
		sorted = append(sorted, images[key])
	}
	return sorted
}

// unchanged makes an operation on an image's push fail if the image was pushed since it was read.
func unchanged(image unused.Image, op *storev1.Operation) *storev1.Operation {
	op.Precondition = storev1.Precondition_PRECONDITION_REVISION
	op.Revision = image.Revision
	if image.Revision == 0 {
		op.Precondition = storev1.Precondition_PRECONDITION_ABSENT
	}
	return op
}

// removal returns the operations that remove an image and its generated tags.
func removal(view state.View, image unused.Image) []*storev1.Operation {
	key := imageKey(image.Name, image.Digest)
	push := operation(pushesTable, key, storev1.Action_ACTION_DELETE, "")
	if image.Revision != 0 && image.Push.Tag == "" && !image.Push.Part { // Otherwise its index would be accepted without it.
		push = putPush(key, unused.Push{Removed: true})
		push.ExpiresUnix = time.Now().Add(leaseDuration).Unix()
	}
	operations := []*storev1.Operation{unchanged(image, push), operation(manifestsTable, key, storev1.Action_ACTION_DELETE, "")}
	for _, tag := range image.Tags {
		op := operation(tagsTable, image.Name+":"+tag, storev1.Action_ACTION_DELETE, "")
		entry, _ := view.Get(state.Key{Resource: tagsTable, Name: op.GetKey().GetName()})
		op.Precondition = storev1.Precondition_PRECONDITION_REVISION // Another builder may upload the same ID.
		op.Revision = entry.ModRevision
		operations = append(operations, op)
	}
	return operations
}

// imagesPerTransaction limits the size of a collection's transactions.
const imagesPerTransaction = 100

// change applies the operations for each image, in order. It returns how many images it has changed.
func (n names) change(ctx context.Context, images []unused.Image, of func(unused.Image) []*storev1.Operation) (changed int, err error) {
	for batch := range slices.Chunk(images, imagesPerTransaction) {
		var operations []*storev1.Operation
		for _, image := range batch {
			operations = append(operations, of(image)...)
		}
		if err := n.apply(ctx, operations...); err != nil {
			return changed, err
		}
		changed += len(batch)
	}
	return changed, nil
}
