// Package imageregistry is the built-in OCI registry, from which nodes pull images that were loaded into the
// cluster, even without internet access. Each server stores blobs and manifests on disk by digest, and
// fetches missing ones from other servers. Tags are in the replicated state. See DESIGN.md for the collection of unused images.
package imageregistry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/musterhq/muster/internal/process/retention"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry/references"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// DefaultMaxBlob is the default size limit of a layer, in bytes.
const DefaultMaxBlob = 32 << 30

// Replica is the replicated store. Its methods are safe for concurrent use, and block until the cluster
// responds or ctx ends. Read is linearizable. Store and IsLeader do not block.
type Replica interface {
	Store() *state.Store
	IsLeader() bool
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	Read(ctx context.Context) (state.View, error)
}

// Config is what the registry needs.
type Config struct {
	// Name of this server.
	Name string
	// Dir keeps blobs and manifests.
	Dir string
	// Replica keeps the tags, and which manifests a repository has.
	Replica Replica
	// Peers lists the other servers' REST addresses, host:port. It does not block.
	Peers func() []string
	// Client calls them with this server's certificate.
	Client *http.Client
	// Authorizer may be nil. Ordinary users then have no access, and nodes only to shared images.
	Authorizer Authorizer
	// Journal has the objects that an undo can bring back. It may be nil.
	Journal references.Journal
	// Floor returns the free space that layers leave on a disk with a capacity, in bytes. nil leaves only the Raft log's reserve.
	Floor func(capacity int64) int64
	// MaxBlob is how many bytes a layer may have; 0 is DefaultMaxBlob.
	MaxBlob int64
	Logger  *slog.Logger
}

// Registry serves the OCI distribution API under /v2/. Requests must already be authenticated
// (access.UserFrom). Run replicates pushed images to the other servers, and removes unused images.
type Registry struct {
	config Config
	// store is exempt from the budget, unlike the stores of blobs and uploads.
	store     store
	blobs     *blobs
	uploads   *uploads
	manifests *manifests
	names     names
	pushed    chan pushed
	logger    *slog.Logger

	leases *leases
	// imageUsers searches for the images of the state, and fileUsers for the files that belong to no image.
	imageUsers, fileUsers references.Objects
	history               references.History
	clock                 *retention.Clock
	// due starts a collection. rejected is true if the budget has rejected a write since the last collection.
	due      chan struct{}
	rejected atomic.Bool
	// deciding and sweeping are held during the two steps of a collection. holds counts the running backups.
	deciding, sweeping sync.Mutex
	holds              atomic.Int32
}

// New prepares the directories.
func New(config Config) (*Registry, error) {
	if config.Dir == "" || config.Replica == nil || config.Client == nil || config.Peers == nil {
		return nil, errors.New("image registry: directory, replica, peers and client are required")
	}
	store, err := openStore(config.Dir, cmp.Or(config.MaxBlob, DefaultMaxBlob))
	if err != nil {
		return nil, fmt.Errorf("image registry: %w", err)
	}
	peers := newPeers(config.Peers, config.Client)
	names := names{config.Replica}
	r := &Registry{
		config: config, store: store, names: names,
		manifests: &manifests{store: store, names: names, peers: peers},
		pushed:    make(chan pushed, maxPushed),
		logger:    config.Logger.With("component", "images"),
		leases:    newLeases(),
		history:   references.History{Journal: config.Journal},
		clock:     retention.New(nil),
		due:       make(chan struct{}, 1),
	}
	store.budget = r.admit
	r.blobs = &blobs{store: store, peers: peers}
	r.uploads = newUploads(store)
	if err := r.resumeLeases(); err != nil {
		r.logger.Warn("listing the images failed", "path", config.Dir, "error", err)
	}
	return r, nil
}

// Run replicates pushed images and removes unused images, until ctx ends.
func (r *Registry) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	loops.Go(func() { r.followTable(ctx, tagsTable) })
	loops.Go(func() { r.followTable(ctx, manifestsTable) })
	loops.Go(func() { r.collectRegularly(ctx) })
	loops.Go(func() { r.repairRegularly(ctx) })
	r.replicatePushed(ctx)
	loops.Wait()
	return nil // A normal shutdown is not an error.
}

// ServeHTTP implements http.Handler.
func (r *Registry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("Docker-Distribution-Api-Version", "registry/2.0")
	err := r.serve(w, req)
	if err == nil {
		return
	}
	answer := toRegistryError(err)
	if answer.status >= http.StatusInternalServerError {
		r.logger.Warn("image request failed", "method", req.Method, "path", req.URL.Path, "error", err)
	}
	answer.write(w)
}

func (r *Registry) serve(w http.ResponseWriter, req *http.Request) error {
	serve, to, routeErr := route(req)
	if err := cmp.Or(r.authorize(w, req, to.name), routeErr); err != nil {
		return err
	}
	// A request from another server must not be passed on to a third.
	if req.Header.Get(localHeader) != "" {
		req = req.WithContext(withoutPeers(req.Context()))
	}
	return serve(r, w, req, to)
}
