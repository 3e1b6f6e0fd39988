package view

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/leanrpc"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/evidence"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxFetches is how often a search waits for evidence. Measurements can call for a route's earlier requests, which can show
// a problem whose log is then needed.
const maxFetches = 3

// seeker is the state that the repeated searches of one caller share.
type seeker struct {
	service   *Service
	finder    diagnosis.Finder
	collector *evidence.Collector
	// decoded has the objects that the last scan has read by name.
	decoded map[*state.Entry]metav1.Object
	fetches int
}

func (s *Service) newSeeker(namespace string) (_ *seeker, release func()) {
	collector, _, release := s.evidence.hold("")
	return &seeker{service: s, finder: diagnosis.Finder{Namespace: namespace}, collector: collector}, release
}

// scan runs find on a snapshot. If that lacked evidence, its result is to be discarded, and scan returns a function
// that waits for the evidence. The next scan then finds it.
func (s *seeker) scan(snap *snapshot, find func(diagnosis.Source)) (fetch func(context.Context)) {
	reader := s.collector.Reader(s.service.nodeStates(snap), snap.now)
	source := problemSource{Evidence: reader, snap: snap, others: s.service.config.OtherProblems, dismissed: s.service.config.Dismissed,
		previous: s.decoded, decoded: map[*state.Entry]metav1.Object{}}
	find(source)
	s.decoded = source.decoded
	if !reader.Lacks() || s.fetches == maxFetches {
		s.fetches = 0
		return nil
	}
	s.fetches++
	return func(ctx context.Context) { s.collector.Fetch(ctx, reader, s.service.connectNode) }
}

// nodeStates returns all nodes, regardless of the caller's permissions.
func (s *Service) nodeStates(snap *snapshot) map[string]evidence.NodeState {
	if s.config.ConnectNode == nil {
		return nil
	}
	states := map[string]evidence.NodeState{}
	for _, it := range snap.group("nodes", "") {
		switch {
		case it.health == viewv1.Health_HEALTH_PROGRESSING:
			states[it.name] = evidence.Gone
		case it.health != viewv1.Health_HEALTH_FAILING:
			states[it.name] = evidence.Up
		case snap.now.Sub(failedAt(it)) < evidence.Window:
			states[it.name] = evidence.Down
		default:
			states[it.name] = evidence.Gone
		}
	}
	return states
}

func failedAt(it *item) time.Time {
	if ready := nodestate.Condition(it.object().(*corev1.Node), corev1.NodeReady); ready != nil {
		return ready.LastTransitionTime.Time
	}
	return time.Time{}
}

func (s *Service) connectNode(ctx context.Context, name string) (leanrpc.ClientConn, error) {
	var node corev1.Node
	e, ok := s.config.Store.View().Get(state.Key{Resource: "nodes", Name: name})
	if !ok || node.Unmarshal(e.Value()) != nil {
		return nil, fmt.Errorf("node %s not found", name)
	}
	return s.config.ConnectNode(ctx, &node)
}

// Search finds the problems of the whole cluster repeatedly, with an administrator's permissions. It is not safe for
// concurrent use.
type Search struct {
	*seeker
	caches   map[string]*cache
	releases []func()
}

// NewSearch returns a Search, which keeps the summaries of objects in memory until it is closed.
func (s *Service) NewSearch() *Search {
	caches, releaseCaches := s.holdCaches(append(diagnosis.Resources(), deployedRecords, gitRecords))
	seeker, releaseSeeker := s.newSeeker("")
	return &Search{seeker, caches, []func(){releaseCaches, releaseSeeker}}
}

// Close releases the Search's memory.
func (s *Search) Close() {
	for _, release := range s.releases {
		release()
	}
}

// Find returns the current problems. It may wait a few seconds for nodes and other servers.
func (s *Search) Find(ctx context.Context) (report diagnosis.Report) {
	admin := access.User{Name: "system:apiserver", Groups: []string{pki.GroupAdmins}}
	controlPlane, err := s.service.controlPlane(access.WithUser(ctx, admin))
	for {
		snap := s.service.newSnapshot(admin, s.caches)
		fetch := s.scan(snap, func(source diagnosis.Source) { report = s.finder.Report(source, controlPlane, snap.now) })
		if fetch == nil {
			s.offerLogs(ctx, snap, report.Problems)
			break
		}
		fetch(ctx)
	}
	if err != nil {
		report.Miss(controlPlaneUnknown)
	}
	return report
}

// offerLogs sets LastLogLine. A log is read only by the first call, which any goroutine may make.
func (s *Search) offerLogs(ctx context.Context, snap *snapshot, problems []diagnosis.Found) {
	var nodes map[string]evidence.NodeState
	for i := range problems {
		log := problems[i].Log
		if log == nil {
			continue
		}
		if nodes == nil {
			nodes = s.service.nodeStates(snap)
		}
		problems[i].LastLogLine = s.lastLineReader(ctx, nodes, *log)
	}
}

func (s *Search) lastLineReader(ctx context.Context, nodes map[string]evidence.NodeState, log diagnosis.Log) func() string {
	collector := s.collector
	connect := s.service.connectNode
	return sync.OnceValue(func() string {
		reader := collector.Reader(nodes, time.Now())
		lines := reader.Log(log)
		if reader.Lacks() {
			collector.Fetch(ctx, reader, connect)
			lines = reader.Log(log)
		}
		for _, line := range slices.Backward(lines) {
			if strings.TrimSpace(line) != "" {
				return line
			}
		}
		return ""
	})
}
