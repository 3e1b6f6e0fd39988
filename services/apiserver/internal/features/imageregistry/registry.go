// Package imageregistry is the built-in OCI registry, from which nodes pull images that were loaded into the
// cluster, even without internet access. Each server stores blobs and manifests on disk by digest, and
// fetches missing ones from other servers. Tags are in the replicated state.
package imageregistry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/musterhq/muster/internal/security/access"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// DefaultMaxBlob is the default size limit of a layer, in bytes.
const DefaultMaxBlob = 32 << 30

// Replica is the replicated store. Its methods are safe for concurrent use, and block until the cluster
// responds or ctx ends. Read is linearizable.
type Replica interface {
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	Read(ctx context.Context) (state.View, error)
}

// Config is what the registry needs.
type Config struct {
	// Dir keeps blobs and manifests.
	Dir string
	// Replica keeps the tags, and which manifests a repository has.
	Replica Replica
	// Peers lists the other servers' REST addresses, host:port. It does not block.
	Peers func() []string
	// Client calls them with this server's certificate.
	Client *http.Client
	// Allowed reports whether RBAC permits a user's non-resource request. nil permits only nodes, servers and
	// administrators.
	Allowed func(user access.User, req *http.Request) bool
	// MaxBlob is how many bytes a layer may have; 0 is DefaultMaxBlob.
	MaxBlob int64
	Logger  *slog.Logger
}

// Registry serves the OCI distribution API under /v2/. Requests must already be authenticated
// (access.UserFrom). Run replicates pushed images to the other servers.
type Registry struct {
	store     store
	blobs     *blobs
	uploads   *uploads
	manifests *manifests
	names     names
	pushed    chan pushed
	allowed   func(access.User, *http.Request) bool
	logger    *slog.Logger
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
	return &Registry{
		store: store, names: names, uploads: newUploads(store),
		blobs:     &blobs{store: store, peers: peers},
		manifests: &manifests{store: store, names: names, peers: peers},
		pushed:    make(chan pushed, maxPushed),
		allowed:   config.Allowed, logger: config.Logger.With("component", "images"),
	}, nil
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
	if err := r.authorize(w, req); err != nil {
		return err
	}
	// A request from another server must not be passed on to a third.
	if req.Header.Get(localHeader) != "" {
		req = req.WithContext(withoutPeers(req.Context()))
	}
	serve, to, err := route(req)
	if err != nil {
		return err
	}
	return serve(r, w, req, to)
}
