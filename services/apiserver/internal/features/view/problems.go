package view

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/controlplane"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// problemsTick is how often problems are found without a change. Grace periods end with time alone, and
	// neither events nor the control plane are watched.
	problemsTick = 5 * time.Second
	// problemsShare is the ratio of the pause after a refresh to its duration. It leaves most of the user's CPU
	// budget to tables.
	problemsShare = 30
	// quorumTimeout is how long a search waits for a quorum. It outlasts an election.
	quorumTimeout = 3 * time.Second
	// maxPrefixed limits the events or ReplicaSets that are decoded for one name.
	maxPrefixed = 100
)

// WatchProblems implements ViewService.
func (s *Service) WatchProblems(request *viewv1.WatchProblemsRequest, stream grpc.ServerStreamingServer[viewv1.WatchProblemsResponse]) error {
	// The search decodes the objects that may have crashed the server, and its result would omit the hold.
	if s.config.Held != nil && s.config.Held() != "" {
		return status.Error(codes.FailedPrecondition, s.config.Held())
	}
	ctx, namespace := stream.Context(), request.GetNamespace()
	seeker, release := s.newSeeker(namespace)
	defer release()
	var last *viewv1.WatchProblemsResponse
	var controlPlane *viewv1.GetControlPlaneResponse
	var controlPlaneErr error
	var polled time.Time
	var current bool
	// poll may wait for other servers, so it runs between refreshes, outside the user's CPU budget.
	poll := func() {
		if time.Since(polled) < problemsTick {
			return
		}
		current = s.isCurrent(ctx)
		controlPlane, controlPlaneErr = nil, nil
		if namespace == "" || !current {
			controlPlane, controlPlaneErr = s.controlPlane(ctx)
		}
		polled = time.Now()
	}
	poll()
	return s.watch(ctx, call{
		method: viewv1.ViewService_WatchProblems_FullMethodName, namespace: namespace, resources: diagnosis.Resources(),
		interval: time.Second, idle: problemsTick, consults: []string{deployedRecords, gitRecords, helmRecords},
	}, func(snap *snapshot) error {
		if err := snap.require(namespace, slices.Concat([]string{"pods"}, diagnosis.Resources())...); err != nil {
			return err
		}
		var response *viewv1.WatchProblemsResponse
		if s.config.Incidents != nil {
			seeker.finder.Incidents = s.config.Incidents(snap.view)
		}
		find := seeker.finder.Find
		if !current {
			find = s.whyNotCurrent
		}
		if fetch := seeker.scan(snap, func(source diagnosis.Source) { response = find(source, controlPlane, snap.now) }); fetch != nil {
			snap.prepare = fetch
			return nil
		}
		projects := newProjectFinder(snap)
		projects.attribute(response.Problems)
		projects.attribute(response.Recovering)
		if controlPlaneErr != nil {
			response.Incomplete = append(response.Incomplete, controlPlaneUnknown)
		}
		if last == nil || !proto.Equal(response, last) {
			snap.send(stream, response)
		}
		send := snap.reply
		last, snap.reply = response, func() error {
			defer poll()
			if send == nil {
				return nil
			}
			return send()
		}
		snap.transferTime = max(snap.transferTime, min(problemsShare*time.Since(snap.now), 2*problemsTick))
		return nil
	})
}

// isCurrent reports whether a quorum confirms this server's state.
func (s *Service) isCurrent(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, s.config.Objects.ReadTimeout(quorumTimeout))
	defer cancel()
	return s.config.Objects.Ready(ctx) == nil
}

// whyNotCurrent replaces the search for problems on a server whose reads fail.
func (s *Service) whyNotCurrent(source diagnosis.Source, controlPlane *viewv1.GetControlPlaneResponse, now time.Time) *viewv1.WatchProblemsResponse {
	if s.config.Obstacle != nil {
		if obstacle := s.config.Obstacle(); obstacle != nil {
			return diagnosis.NotServing(source, obstacle, now)
		}
	}
	return diagnosis.WithoutQuorum(source, controlPlane, now)
}

const controlPlaneUnknown = "The servers and backups were not checked, because their state could not be read."

// controlPlane returns the state of the control plane, or nil if the caller may not read it.
func (s *Service) controlPlane(ctx context.Context) (*viewv1.GetControlPlaneResponse, error) {
	user, ok := access.UserFrom(ctx)
	if !ok || s.config.ControlPlane == nil {
		return nil, nil
	}
	if allowed, _ := s.config.Authorizer.Decide(auth.Request{User: user, Verb: "get", Resource: controlplane.Resource}); !allowed {
		return nil, nil
	}
	return s.config.ControlPlane(ctx)
}

// problemSource adapts a snapshot to diagnosis.Source. It reads events, ReplicaSets and Secrets by name, because
// they are too many to summarize.
type problemSource struct {
	diagnosis.Evidence
	snap      *snapshot
	others    func() []*viewv1.Problem
	dismissed func(state.View, time.Time) map[diagnosis.Dismissal]bool
	// decoded has the objects that this refresh has read by name, and previous those of the last refresh.
	previous, decoded map[*state.Entry]metav1.Object
}

func (p problemSource) MayList(resource, namespace string) bool {
	return p.snap.mayList(resource, namespace)
}

func (p problemSource) May(verb, resource, namespace, name string) bool {
	resource, subresource, _ := strings.Cut(resource, "/")
	request := p.snap.request(resource, namespace)
	request.Verb, request.Subresource, request.Name = verb, subresource, name
	allowed, _ := p.snap.authorizer.Decide(request)
	return allowed
}

func (p problemSource) Admin() bool { return p.snap.authorizer.IsClusterAdmin(p.snap.user) }

func (p problemSource) Uptime() uptime.Summary { return p.snap.uptime() }

func (p problemSource) Others() []*viewv1.Problem {
	if p.others == nil {
		return nil
	}
	return p.others()
}

func (p problemSource) Dismissed() map[diagnosis.Dismissal]bool {
	if p.dismissed == nil {
		return nil
	}
	return p.dismissed(p.snap.view, p.snap.now)
}

func (p problemSource) Items(resource, namespace string) iter.Seq[diagnosis.Item] {
	return func(yield func(diagnosis.Item) bool) {
		for it := range p.snap.items(resource, namespace) {
			if !yield(problemItem{it}) {
				return
			}
		}
	}
}

func (p problemSource) Get(resource, namespace, name string) metav1.Object {
	if it := p.snap.find(resource, namespace, name); it != nil {
		return it.object()
	}
	if e, ok := p.snap.view.Get(state.Key{Resource: resource, Namespace: namespace, Name: name}); ok {
		return p.decode(e)
	}
	return nil
}

func (p problemSource) Prefixed(resource, namespace, prefix string, accept func(suffix string) bool) (found []metav1.Object) {
	var entries []*state.Entry
	for e := range listPrefixed(p.snap.view, resource, namespace, prefix) {
		if accept(e.Key.Name[len(prefix):]) {
			entries = append(entries, e)
		}
	}
	for _, e := range entries[max(len(entries)-maxPrefixed, 0):] {
		found = append(found, p.decode(e))
	}
	return found
}

// decode returns bare metadata for an entry that cannot be decoded.
func (p problemSource) decode(e *state.Entry) metav1.Object {
	obj := p.decoded[e]
	if obj == nil {
		obj = p.previous[e]
	}
	if obj == nil {
		obj = &metav1.ObjectMeta{}
		if kind := p.snap.kind(e.Key.Resource); kind != nil {
			if decoded, err := objects.DecodeEntry(kind, e); err == nil {
				obj = decoded
			}
		}
	}
	p.decoded[e] = obj
	return obj
}

// problemItem adapts an item to diagnosis.Item.
type problemItem struct{ it *item }

func (p problemItem) Object() metav1.Object { return p.it.object() }

func (p problemItem) Summary() diagnosis.Summary {
	return diagnosis.Summary{Namespace: p.it.namespace, Name: p.it.name, Health: p.it.health, Labels: p.it.labels,
		OwnerKind: p.it.ownerKind, OwnerName: p.it.ownerName, Node: p.it.node, Created: p.it.created,
		Restarted: p.it.restarted, HidesVolume: p.it.hidesVolume, Level: p.it.level, MayHaveCompleted: p.it.mayHaveCompleted}
}
