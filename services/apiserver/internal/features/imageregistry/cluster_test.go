package imageregistry_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/access"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	app    = "docker.io/library/app"
	builds = "muster.internal/shop/web"
	// soon is how long the servers may take to react to a change.
	soon = 15 * time.Second
	day  = 24 * time.Hour
)

// cluster has registries that call each other without a network, in virtual time.
type cluster struct {
	*testing.T
	replica *replicated
	dirs    []string

	mu sync.Mutex
	// running has nil for a server that is down.
	running []*imageregistry.Registry
	stops   []func()
	records []*historyv1.Record
	floor   int64
}

func inCluster(t *testing.T, servers int, test func(*cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, replica: &replicated{store: state.New()}}
		c.running = make([]*imageregistry.Registry, servers)
		c.stops = make([]func(), servers)
		c.replica.index++
		c.must(c.replica.store.Raise(c.replica.index, &storev1.Raise{Level: level.Floor, Version: "test"}))
		for range servers {
			c.dirs = append(c.dirs, t.TempDir())
		}
		for i := range servers {
			c.start(i)
			defer c.stop(i)
		}
		test(c)
	})
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) start(i int) {
	var peers []string
	for other := range c.dirs {
		if other != i {
			peers = append(peers, fmt.Sprint(other))
		}
	}
	registry, err := imageregistry.New(imageregistry.Config{
		Name: fmt.Sprint(i), Dir: c.dirs[i], Replica: c.replica, Client: &http.Client{Transport: c}, Logger: discard,
		Peers: func() []string { return peers }, Journal: c, Authorizer: grants{},
		Floor: func(int64) int64 {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.floor
		},
	})
	c.must(err)
	ctx, cancel := context.WithCancel(c.Context())
	var loops sync.WaitGroup
	loops.Go(func() { _ = registry.Run(ctx) })
	loops.Go(func() { _ = registry.CatchUp(ctx) })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running[i] = registry
	c.stops[i] = func() { cancel(); loops.Wait() }
}

func (c *cluster) stop(i int) {
	c.stops[i]()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running[i] = nil
}

func (c *cluster) server(i int) *imageregistry.Registry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running[i]
}

// RoundTrip carries the requests between servers.
func (c *cluster) RoundTrip(req *http.Request) (*http.Response, error) {
	registry := c.server(int(req.URL.Host[0] - '0'))
	if registry == nil {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	registry.ServeHTTP(w, req.WithContext(access.WithUser(c.Context(), peer)))
	return w.Result(), nil
}

// Undoable is the change history, which keeps its records for two weeks.
func (c *cluster) Undoable(_ context.Context, after, through uint64, visit func(*historyv1.Record)) (int64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range slices.Backward(c.records) {
		if r.GetRevision() > after && r.GetRevision() <= through {
			visit(r)
		}
	}
	return time.Now().Add(-14 * day).UnixNano(), nil
}

func (c *cluster) do(user access.User, server int, method, path string, body []byte, headers ...string) (int, string) {
	req := httptest.NewRequestWithContext(access.WithUser(c.Context(), user), method, "/v2/"+path, bytes.NewReader(body))
	for _, name := range headers {
		req.Header.Set(name, "1")
	}
	w := httptest.NewRecorder()
	c.server(server).ServeHTTP(w, req)
	return w.Code, w.Body.String()
}

func (c *cluster) want(status, server int, method, path string, body []byte, headers ...string) string {
	c.Helper()
	return c.wantAs(admin, status, server, method, path, body, headers...)
}

func (c *cluster) wantAs(user access.User, status, server int, method, path string, body []byte, headers ...string) string {
	c.Helper()
	code, text := c.do(user, server, method, path, body, headers...)
	if code != status {
		c.Errorf("%s %s by %s on server %d: %d %s, want %d", method, path, user.Name, server, code, text, status)
	}
	return text
}

// store writes an object, or deletes it if the value is empty. The history records a user's change.
func (c *cluster) store(resource, name, value string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	op := &storev1.Operation{Key: &storev1.Key{Resource: resource, Namespace: "shop", Name: name}, Action: storev1.Action_ACTION_PUT, Value: []byte(value)}
	if value == "" {
		op.Action = storev1.Action_ACTION_DELETE
	}
	before, existed := c.replica.store.View().Get(state.Key{Resource: resource, Namespace: "shop", Name: name})
	result, _ := c.replica.Apply(c.Context(), &storev1.Transaction{Operations: []*storev1.Operation{op}})
	if existed && resource == "deployments.apps" {
		c.records = append(c.records, &historyv1.Record{
			Revision: result.GetRevision(), TimeUnixNano: time.Now().UnixNano(), Class: historyv1.Class_CLASS_PEOPLE,
			Resource: resource, Namespace: "shop", Name: name, Before: before.Value(),
		})
	}
}

// content is a manifest with its blobs.
type content struct {
	ocispec.Descriptor
	manifest []byte
	blobs    [][]byte
}

func describe(mediaType string, data []byte) ocispec.Descriptor {
	return ocispec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(data), Size: int64(len(data))}
}

func encode(mediaType string, fields map[string]any, blobs [][]byte) content {
	fields["schemaVersion"] = 2
	fields["mediaType"] = mediaType
	manifest, _ := json.Marshal(fields)
	return content{describe(mediaType, manifest), manifest, blobs}
}

// newImage returns an image with a configuration of its own, and shared layers.
func newImage(layers ...[]byte) content { return newReferrer(nil, layers...) }

func newReferrer(subject *ocispec.Descriptor, layers ...[]byte) content {
	config := []byte(rand.Text())
	described := []ocispec.Descriptor{}
	for _, layer := range layers {
		described = append(described, describe(ocispec.MediaTypeImageLayer, layer))
	}
	fields := map[string]any{"config": describe(ocispec.MediaTypeImageConfig, config), "layers": described, "subject": subject}
	return encode(ocispec.MediaTypeImageManifest, fields, append(layers, config))
}

func newIndex(parts ...content) content {
	var described []ocispec.Descriptor
	for _, part := range parts {
		described = append(described, part.Descriptor)
	}
	return encode(ocispec.MediaTypeImageIndex, map[string]any{"manifests": described}, nil)
}

// id returns a generated tag.
func (i content) id() string { return digest.FromString(i.Digest.String()).Encoded() }

func (i content) in(name string) string { return name + "@" + i.Digest.String() }

// upload sends the blobs that a server does not find.
func (c *cluster) upload(server int, name string, image content) {
	c.Helper()
	for _, blob := range image.blobs {
		d := digest.FromBytes(blob).String()
		if code, _ := c.do(admin, server, http.MethodHead, name+"/blobs/"+d, nil); code != http.StatusOK {
			c.want(http.StatusCreated, server, http.MethodPost, name+"/blobs/uploads/?digest="+d, blob)
		}
	}
}

// put sends a manifest, by digest if the tag is empty.
func (c *cluster) put(server int, name, tag string, image content) {
	c.Helper()
	if tag == "" {
		tag = image.Digest.String()
	}
	c.want(http.StatusCreated, server, http.MethodPut, name+"/manifests/"+tag, image.manifest)
}

func (c *cluster) push(name, tag string, image content) content {
	c.Helper()
	c.upload(0, name, image)
	c.put(0, name, tag, image)
	return image
}

func (c *cluster) untag(name, tag string) {
	c.Helper()
	c.want(http.StatusAccepted, 0, http.MethodDelete, name+"/manifests/"+tag, nil)
}

func (c *cluster) prune(query string) string {
	c.Helper()
	return c.want(http.StatusOK, 0, http.MethodDelete, "_unused?"+query, nil)
}

// has checks that every running server has all files of the images on its own disk.
func (c *cluster) has(images ...content) {
	c.Helper()
	for server := range c.dirs {
		for _, image := range images {
			paths := []string{"/manifests/" + image.Digest.String()}
			for _, blob := range image.blobs {
				paths = append(paths, "/blobs/"+digest.FromBytes(blob).String())
			}
			for _, path := range paths {
				if c.server(server) != nil {
					c.wantAs(peer, http.StatusOK, server, http.MethodGet, app+path, nil, "Muster-Local")
				}
			}
		}
	}
}

// hasOnly is has, and checks that no running server has other files.
func (c *cluster) hasOnly(images ...content) {
	c.Helper()
	c.has(images...)
	wanted := map[digest.Digest]bool{}
	for _, image := range images {
		wanted[image.Digest] = true
		for _, blob := range image.blobs {
			wanted[digest.FromBytes(blob)] = true
		}
	}
	for server, dir := range c.dirs {
		files, err := filepath.Glob(filepath.Join(dir, "*", "sha256", "*"))
		c.must(err)
		if c.server(server) != nil && len(files) != len(wanted) {
			c.Errorf("server %d has %d files, want %d", server, len(files), len(wanted))
		}
	}
}

// snapshot is a backup of a registry's directory.
type snapshot struct{ fs.FS }

func (s snapshot) Copy(_ context.Context, to io.Writer, file string) error {
	data, err := fs.ReadFile(s.FS, file)
	if err == nil {
		_, err = io.Copy(to, strings.NewReader(string(data)))
	}
	return err
}
