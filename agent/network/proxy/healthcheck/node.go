package healthcheck

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/process/wait"
)

// kube-proxy's addresses: health checks on all interfaces, and diagnostics on loopback.
const (
	HealthAddress = ":10256"
	ModeAddress   = "127.0.0.1:10249"
)

// retry is the delay before listening again on a port that is in use.
const retry = 30 * time.Second

// removed is the taint of nodes that the cluster autoscaler is about to delete.
const removed = "ToBeDeletedByClusterAutoscaler"

// Node serves kube-proxy's node-wide health endpoints. Load balancers use them for Services with
// externalTrafficPolicy Cluster.
type Node struct {
	HealthAddress, ModeAddress string
	// HealthNetwork is tcp4 or tcp6 to serve HealthAddress in one IP family.
	HealthNetwork string
	// Mode is the proxy mode.
	Mode string
	// Healthy reports whether the node's Service rules are up to date.
	Healthy func() bool
	// Self returns the Node object, or nil if there is none.
	Self   func() *corev1.Node
	Logger *slog.Logger
}

// Run serves until ctx ends.
func (n *Node) Run(ctx context.Context) error {
	health, mode := http.NewServeMux(), http.NewServeMux()
	health.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) {
		eligible := isEligible(n.Self())
		n.respond(w, &eligible)
	})
	health.HandleFunc("/livez", func(w http.ResponseWriter, _ *http.Request) { n.respond(w, nil) })
	mode.HandleFunc("/proxyMode", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(n.Mode)) })
	mode.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok")) })
	var group errgroup.Group
	group.Go(func() error { n.serve(ctx, cmp.Or(n.HealthNetwork, "tcp"), n.HealthAddress, health); return nil })
	group.Go(func() error { n.serve(ctx, "tcp", n.ModeAddress, mode); return nil })
	return group.Wait()
}

// serve keeps retrying if the address is in use, since the node works without these endpoints.
func (n *Node) serve(ctx context.Context, network, address string, handler http.Handler) {
	var config net.ListenConfig
	for logged := false; ctx.Err() == nil; {
		listener, err := config.Listen(ctx, network, address)
		if err == nil {
			server := newServer(handler, n.Logger)
			stop := context.AfterFunc(ctx, func() { _ = server.Close() })
			err, logged = server.Serve(listener), false
			stop()
		}
		if ctx.Err() == nil && !logged {
			n.Logger.Warn("serving the kube-proxy health endpoint failed", "address", address, "error", err)
			logged = true
		}
		wait.Sleep(ctx, retry)
	}
}

// isEligible reports whether a node is neither being deleted nor about to be.
func isEligible(node *corev1.Node) bool {
	if node == nil || node.DeletionTimestamp != nil {
		return false
	}
	return !slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == removed })
}

// respond writes the same fields as kube-proxy.
func (n *Node) respond(w http.ResponseWriter, eligible *bool) {
	now := time.Now()
	body := struct {
		LastUpdated  time.Time `json:"lastUpdated"`
		CurrentTime  time.Time `json:"currentTime"`
		NodeEligible *bool     `json:"nodeEligible,omitempty"`
		Healthy      bool      `json:"healthy"`
	}{now, now, eligible, n.Healthy()}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if !body.Healthy || (eligible != nil && !*eligible) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	text, _ := json.Marshal(&body) // never an error for these fields
	_, _ = w.Write(text)
}
