package migrate

import (
	"context"
	"strings"

	"github.com/musterhq/muster/internal/model/buildimage"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The tables of the built-in registry.
const (
	imageTagsTable      = "_imagetags"
	imageManifestsTable = "_imagemanifests"
	imageUnlistedTable  = "_imageunlisted"
)

// listTaggedImages adds the manifests of v0.1.0's images, of which that release has recorded only the tags.
//
// Its manifests without a tag are only on the servers' disks, and pods may name their digests. The step cannot list
// those manifests, so it marks each of that release's repositories as having unlisted manifests.
func listTaggedImages(ctx context.Context, c Cluster) error {
	added := map[state.Key]bool{}
	isMissing := func(key state.Key) bool {
		_, exists := c.View.Get(key)
		return !exists && !added[key]
	}
	writes := batch{cluster: c}
	for e := range c.View.List(imageTagsTable, "") {
		name, _, _ := strings.CutLast(e.Key.Name, ":")
		manifest := state.Key{Resource: imageManifestsTable, Name: name + "@" + string(e.Value())}
		if !isMissing(manifest) {
			continue
		}
		added[manifest] = true
		operations := []*storev1.Operation{create(manifest, nil)}
		// A namespace's repository is newer than v0.1.0, and must not reach the files of other namespaces' deleted images.
		_, isPrivate := buildimage.Owner(name)
		mark := state.Key{Resource: imageUnlistedTable, Name: name}
		if !isPrivate && isMissing(mark) {
			added[mark] = true
			operations = append(operations, create(mark, nil))
		}
		if err := writes.add(ctx, operations...); err != nil {
			return err
		}
	}
	return writes.flush(ctx)
}
