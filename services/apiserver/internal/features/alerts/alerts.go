// Package alerts sends problems and the results of alerting rules to receivers, and implements AlertService. See
// DESIGN.md.
package alerts

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/text/clip"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/receiver"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/rules"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// defaultClusterName is the default of --cluster-name.
	defaultClusterName = "muster"
	// raftTimeout limits a read or write of the state. It outlasts an election.
	raftTimeout = 5 * time.Second
)

// The RBAC resources. Receivers are authorized as Secrets.
var (
	alertsResource   = schema.GroupResource{Group: "muster.io", Resource: "alerts"}
	silencesResource = schema.GroupResource{Group: "muster.io", Resource: "silences"}
)

// Replica is the replicated state.
type Replica interface {
	// Read returns the current state, or fails without a quorum.
	Read(context.Context) (state.View, error)
	Apply(context.Context, *storev1.Transaction) (*storev1.Result, error)
	Store() *state.Store
	IsLeader() bool
}

// Search finds the problems of the whole cluster. One goroutine uses it, and Find may block for a few seconds.
type Search interface {
	Find(context.Context) diagnosis.Report
	Close()
}

// Config is what New needs.
type Config struct {
	// Name is the name of this server.
	Name, ClusterID string
	// ClusterName is the name that the administrator has given the cluster.
	ClusterName string
	Replica     Replica
	Objects     *objects.Service
	NewSearch   func() Search
	Query       rules.Query
	// BuiltInRules is false on a server without a metrics history.
	BuiltInRules bool
	Dial         receiver.Dial
	// Dashboards returns the URLs of the dashboard, best first.
	Dashboards func() []string
	Logger     *slog.Logger
}

// Service implements AlertService. It is safe for concurrent use.
type Service struct {
	alertsv1.UnimplementedAlertServiceServer
	config  Config
	catalog catalog
	// leading is the ledger after the last pass, while this server leads. It is ahead of the state if a disk is full.
	leading    atomic.Pointer[ledger]
	retryAfter retryTimes
	// recalled is the last result of Incidents.
	recalled atomic.Pointer[recollection]
}

// New returns a Service. Run must follow.
func New(config Config) *Service {
	config.Logger = config.Logger.With("component", "alerts")
	return &Service{config: config}
}

// read returns the current state or, without a quorum, this server's copy.
func (s *Service) read(ctx context.Context) (view state.View, quorum bool) {
	ctx, cancel := context.WithTimeout(ctx, s.config.Objects.ReadTimeout(raftTimeout))
	defer cancel()
	if view, err := s.config.Replica.Read(ctx); err == nil {
		return view, true
	}
	return s.config.Replica.Store().View(), false
}

// message returns an empty message from this server.
func (s *Service) message(now time.Time) receiver.Message {
	m := receiver.Message{Cluster: s.config.ClusterID, ClusterName: s.config.ClusterName, Now: now}
	if m.ClusterName == defaultClusterName { // Many clusters have this name.
		m.ClusterName += "-" + clip.Bytes(s.config.ClusterID, 8)
	}
	if urls := s.config.Dashboards(); len(urls) > 0 {
		m.Dashboard = urls[0]
	}
	return m
}

// authorize returns a gRPC error unless the caller may make a request.
func (s *Service) authorize(ctx context.Context, r auth.Request) error {
	r.User, _ = access.UserFrom(ctx) // The guard admits only authenticated callers.
	return rpc.Refused(s.config.Objects.Authorizer().Authorize(r))
}

// Audited describes a request of AlertService for the audit log. It omits a name that may be a misplaced URL.
func Audited(request any) auth.Request {
	var name, namespace string
	if r, ok := request.(interface{ GetName() string }); ok && receiver.CheckName(r.GetName()) == nil {
		name = secretPrefix + r.GetName()
	}
	if r, ok := request.(interface{ GetNamespace() string }); ok && isNamespace(r.GetNamespace()) {
		namespace = r.GetNamespace()
	}
	switch request.(type) {
	case *alertsv1.AddReceiverRequest:
		return onSecrets("create", name)
	case *alertsv1.RemoveReceiverRequest:
		return onSecrets("delete", name)
	case *alertsv1.TestReceiverRequest:
		return onSecrets("get", name)
	case *alertsv1.AddSilenceRequest:
		return auth.Request{Verb: "create", Resource: silencesResource, Namespace: namespace}
	case *alertsv1.RemoveSilenceRequest:
		return auth.Request{Verb: "delete", Resource: silencesResource}
	}
	return auth.Request{Verb: "list", Resource: alertsResource, Namespace: namespace}
}
