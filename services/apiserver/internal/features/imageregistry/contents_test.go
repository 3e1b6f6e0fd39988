package imageregistry_test

import (
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/internal/security/access"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry"
)

const neighbours = "muster.internal/blog/web"

// wantFiles requests an image's manifest and blobs by their digests.
func (c *cluster) wantFiles(user access.User, status int, name string, image content) {
	c.Helper()
	for server := range c.dirs {
		c.wantAs(user, status, server, http.MethodGet, name+"/manifests/"+image.Digest.String(), nil)
		for _, blob := range image.blobs {
			c.wantAs(user, status, server, http.MethodGet, name+"/blobs/"+digest.FromBytes(blob).String(), nil)
		}
	}
}

func TestADigestGivesNoAccessToAPrivateImage(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		private := c.push(builds, "1", newImage([]byte("secret")))
		c.push(app, "1", newImage())
		c.wantFiles(node, http.StatusOK, builds, private)
		c.wantFiles(tenant, http.StatusOK, "muster.internal/shop/renamed", private)
		for _, name := range []string{app, neighbours, "example.com/any", "muster.invalid/upgrade"} {
			c.wantFiles(node, http.StatusNotFound, name, private)
		}
		c.wantFiles(neighbour, http.StatusNotFound, neighbours, private)
		c.wantFiles(publisher, http.StatusNotFound, app, private)
		c.want(http.StatusNotFound, 0, http.MethodHead, neighbours+"/manifests/"+private.Digest.String(), nil)

		// The blobs of a deleted image stay on the disk for a while.
		defer c.server(0).Hold()()
		c.untag(builds, private.Digest.String())
		c.wantFiles(node, http.StatusNotFound, app, private)
	})
}

func TestOnlyAMarkedRepositoryHasUnlistedManifests(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		image := c.push(app, "", newImage([]byte("old")))
		c.store("pods", "web", app+"@"+image.Digest.String())
		write := func(action storev1.Action, table, name string) {
			op := &storev1.Operation{Key: &storev1.Key{Resource: table, Name: name}, Action: action}
			_, err := c.replica.Apply(c.Context(), &storev1.Transaction{Operations: []*storev1.Operation{op}})
			c.must(err)
		}
		write(storev1.Action_ACTION_DELETE, "_imagemanifests", app+"@"+image.Digest.String())
		write(storev1.Action_ACTION_PUT, "_imageunlisted", app)
		time.Sleep(8 * day)
		c.wantFiles(node, http.StatusOK, app, image)
		c.wantFiles(node, http.StatusNotFound, "example.com/any", image)
	})
}

func TestASharedImageIsInEveryRepository(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		shared := c.push(app, "1", newImage([]byte("base")))
		c.push(builds, "1", shared)
		c.wantFiles(node, http.StatusOK, "example.com/any", shared)
		c.wantAs(neighbour, http.StatusCreated, 0, http.MethodPost, neighbours+"/blobs/uploads/?mount="+digest.FromString("base").String(), nil)
		c.wantAs(neighbour, http.StatusCreated, 0, http.MethodPut, neighbours+"/manifests/1", shared.manifest)
	})
}

func TestAPushCannotAdoptPrivateFiles(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		private := c.push(builds, "1", newImage([]byte("secret")))
		unfinished := newImage()
		c.upload(0, builds, unfinished)
		layer := describe(ocispec.MediaTypeImageLayer, []byte("secret"))
		layer.URLs = []string{"https://example.com/layer"}
		external := encode(ocispec.MediaTypeImageManifest, map[string]any{"layers": []ocispec.Descriptor{layer}}, nil)
		for server := range c.dirs {
			c.wantAs(neighbour, http.StatusNotFound, server, http.MethodHead, neighbours+"/blobs/"+layer.Digest.String(), nil)
			c.wantAs(neighbour, http.StatusAccepted, server, http.MethodPost, neighbours+"/blobs/uploads/?from="+builds+"&mount="+layer.Digest.String(), nil)
			for _, image := range []content{private, unfinished, external, newIndex(private)} {
				c.wantAs(neighbour, http.StatusNotFound, server, http.MethodPut, neighbours+"/manifests/1", image.manifest)
			}
		}
		c.stop(1) // A server that does not respond has not confirmed an upload.
		c.wantAs(neighbour, http.StatusNotFound, 0, http.MethodPut, neighbours+"/manifests/1", private.manifest)
	})
}

func TestTwoNamespacesPushTheSameImage(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		image := c.push(builds, "1", newImage([]byte("base")))
		for _, blob := range image.blobs { // As behind a load balancer, each request reaches another server.
			d := digest.FromBytes(blob).String()
			c.wantAs(neighbour, http.StatusCreated, 0, http.MethodPost, neighbours+"/blobs/uploads/?digest="+d, blob)
		}
		c.wantAs(neighbour, http.StatusCreated, 1, http.MethodPut, neighbours+"/manifests/"+image.Digest.String(), image.manifest)
		c.wantAs(neighbour, http.StatusCreated, 0, http.MethodPut, neighbours+"/manifests/1", newIndex(image, newImage()).manifest)
		c.wantAs(tenant, http.StatusAccepted, 0, http.MethodDelete, builds+"/manifests/"+image.Digest.String(), nil)
		time.Sleep(soon)
		c.wantFiles(node, http.StatusOK, neighbours, image)
		c.wantFiles(node, http.StatusNotFound, builds, image)
	})
}

func TestAUserDeletesOnlyBlobsThatNoOtherPushNeeds(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		needed, own := newImage(), newImage()
		c.upload(0, builds, needed)
		for _, image := range []content{needed, own} {
			d := digest.FromBytes(image.blobs[0]).String()
			c.wantAs(neighbour, http.StatusCreated, 0, http.MethodPost, neighbours+"/blobs/uploads/?digest="+d, image.blobs[0])
			c.wantAs(neighbour, http.StatusAccepted, 0, http.MethodDelete, neighbours+"/blobs/"+d, nil)
		}
		time.Sleep(soon)
		c.put(0, builds, "1", needed)
		c.hasOnly(needed)
	})
}

func TestARestoreReturnsAnImageThatOnlyANeighbourHas(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		image := c.push(builds, "", newImage())
		saved := imageregistry.CatalogOf(c.replica.store.View())
		c.push(neighbours, "1", image)
		c.untag(builds, image.Digest.String())
		lacking, err := c.server(0).Lacking(c.Context(), saved, []map[string]any{{"image": image.in(builds)}})
		c.must(err)
		c.must(c.server(0).Restore(c.Context(), lacking, snapshot{os.DirFS(c.dirs[0])}))
		c.wantFiles(node, http.StatusOK, builds, image)
	})
}
