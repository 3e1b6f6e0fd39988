// Package rpc implements ObjectService, the gRPC API for objects. It translates calls to the objects service.
package rpc

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/anypb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Service implements ObjectService.
type Service struct {
	apiv1.UnimplementedObjectServiceServer

	objects    *objects.Service
	gate       *fairness.Gate
	life       context.Context // of Exchange streams
	stop       context.CancelFunc
	log        *audit.Log   // may be nil
	errors     *slog.Logger // of panics; nil discards
	aggregator *aggregation.Aggregator
	peers      *peerCache
	network    clusternetwork.Plan

	kinds *registry.Table // for a transaction that contains CRDs; nil means the served kinds
}

// New returns a Service whose callers acquire seats at the gate. The logger records panics; nil discards
// them.
func New(o *objects.Service, gate *fairness.Gate, logger *slog.Logger) *Service {
	life, stop := context.WithCancel(context.Background())
	s := &Service{objects: o, gate: gate, life: life, stop: stop, errors: logger}
	s.peers = &peerCache{nodes: func() int { return s.count(nodeType, "") }}
	return s
}

func (s *Service) kind(name string) (*registry.Kind, error) {
	kinds := s.kinds
	if kinds == nil {
		kinds = s.objects.Kinds()
	}
	if k, ok := kinds.ByType(name); ok {
		return k, nil
	}
	return nil, notServed(name)
}

func (s *Service) target(key *apiv1.ObjectKey, subresource string) (objects.Target, error) {
	k, err := s.kind(key.GetType())
	if err != nil {
		return objects.Target{}, err
	}
	switch {
	case key.GetName() == "":
		return objects.Target{}, apierrors.NewBadRequest("key.name is empty")
	case !utf8.ValidString(key.GetName()) || !utf8.ValidString(key.GetNamespace()):
		return objects.Target{}, apierrors.NewBadRequest("key is not valid UTF-8") // a stream's messages are not checked
	}
	if sub, ok := k.Subresource(subresource); subresource != "" && (!ok || sub.Stream) {
		return objects.Target{}, apierrors.NewBadRequest(fmt.Sprintf("%s have no subresource %q", k.Resource, subresource))
	}
	return objects.Target{Kind: k, Namespace: key.GetNamespace(), Name: key.GetName(), Subresource: subresource}, nil
}

func wrap(o objects.Stored) *anypb.Any {
	return &anypb.Any{TypeUrl: typePrefix + o.Type, Value: o.Protobuf()}
}

// object decodes an object and returns its target, which comes from the object itself if key is nil.
func (s *Service) object(ctx context.Context, raw *anypb.Any, key *apiv1.ObjectKey, subresource string) (objects.Target, registry.Object, error) {
	name := strings.TrimPrefix(raw.GetTypeUrl(), typePrefix)
	var t objects.Target
	var err error
	if key != nil {
		t, err = s.target(key, subresource)
	} else {
		t.Subresource = subresource
		t.Kind, err = s.kind(name)
	}
	if err != nil {
		return t, nil, err
	}
	if sub, ok := t.Kind.Subresource(subresource); name != t.Kind.Type && (!ok || sub.NewObject == nil) {
		return t, nil, apierrors.NewBadRequest(fmt.Sprintf("the object is a %s, not a %s", name, t.Kind.Type))
	}
	obj, err := t.Decode(ctx, raw.GetValue())
	if err != nil {
		return t, nil, err
	}
	if key == nil {
		t.Namespace, t.Name = obj.GetNamespace(), obj.GetName()
	}
	return t, obj, nil
}

// Get returns one object.
func (s *Service) Get(ctx context.Context, r *apiv1.GetRequest) (*apiv1.GetResponse, error) {
	t, err := s.target(r.GetKey(), r.GetSubresource())
	if err != nil {
		return nil, asStatus(err)
	}
	charge, err := s.chargeResponse(ctx, s.objects.StoredSize(ctx, "get", t))
	if err != nil {
		return nil, asStatus(err)
	}
	defer charge.Release()
	o, err := s.objects.Get(reading(ctx, r), t, "")
	if err != nil {
		return nil, asStatus(err)
	}
	return &apiv1.GetResponse{Object: wrapped(o, r.GetMetadataOnly())}, nil
}

// List returns a page of objects.
func (s *Service) List(ctx context.Context, r *apiv1.ListRequest) (*apiv1.ListResponse, error) {
	k, err := s.kind(r.GetType())
	if err != nil {
		return nil, asStatus(err)
	}
	page, err := s.objects.List(reading(ctx, r), objects.Target{Kind: k, Namespace: r.GetNamespace()}, objects.ListOptions{
		LabelSelector: r.GetLabelSelector(), FieldSelector: r.GetFieldSelector(), Limit: r.GetLimit(), Continue: r.GetContinueToken(),
		ResourceVersion: r.GetResourceVersion(), ResourceVersionMatch: metav1.ResourceVersionMatch(r.GetResourceVersionMatch()),
		Weight: weightOf(r.GetMetadataOnly()), MaxPageBytes: maxPageBytes, MaxListBytes: maxResponseBytes,
	})
	if err != nil {
		return nil, asStatus(err)
	}
	charge, err := s.chargeResponse(ctx, sizeOf(page.Items, r.GetMetadataOnly()))
	if err != nil {
		return nil, asStatus(err)
	}
	defer charge.Release()
	out := &apiv1.ListResponse{ResourceVersion: fmt.Sprint(page.Revision), ContinueToken: page.Continue, Objects: wrapAll(page.Items, r.GetMetadataOnly())}
	if page.Remaining != nil {
		out.RemainingItemCount = *page.Remaining
	}
	return out, nil
}

// Create stores a new object, or acts through a subresource.
func (s *Service) Create(ctx context.Context, r *apiv1.CreateRequest) (*apiv1.CreateResponse, error) {
	t, obj, err := s.object(ctx, r.GetObject(), r.GetKey(), r.GetSubresource())
	if err != nil {
		return nil, asStatus(err)
	}
	if ctx, err = writing(ctx, r.GetFieldManager()); err != nil {
		return nil, asStatus(err)
	}
	out := &apiv1.CreateResponse{}
	warn := func(text string) { out.Warnings = append(out.Warnings, text) }
	o, err := s.objects.Create(objects.WithWarnings(ctx, warn), t, obj, r.GetDryRun())
	if err != nil {
		return nil, asStatus(err)
	}
	out.Object = wrap(o)
	return out, nil
}

// Update replaces an object.
func (s *Service) Update(ctx context.Context, r *apiv1.UpdateRequest) (*apiv1.UpdateResponse, error) {
	t, obj, err := s.object(ctx, r.GetObject(), r.GetKey(), r.GetSubresource())
	if err != nil {
		return nil, asStatus(err)
	}
	if ctx, err = writing(ctx, r.GetFieldManager()); err != nil {
		return nil, asStatus(err)
	}
	out := &apiv1.UpdateResponse{}
	warn := func(text string) { out.Warnings = append(out.Warnings, text) }
	o, err := s.objects.Update(objects.WithWarnings(ctx, warn), t, obj, r.GetDryRun())
	if err != nil {
		return nil, asStatus(err)
	}
	out.Object = wrap(o)
	return out, nil
}

// UpdateStatus replaces an object's status.
func (s *Service) UpdateStatus(ctx context.Context, r *apiv1.UpdateStatusRequest) (*apiv1.UpdateStatusResponse, error) {
	t, obj, err := s.object(ctx, r.GetObject(), nil, statusSubresource)
	if err != nil {
		return nil, asStatus(err)
	}
	if ctx, err = writing(ctx, r.GetFieldManager()); err != nil {
		return nil, asStatus(err)
	}
	o, err := s.objects.Update(ctx, t, obj, r.GetDryRun())
	if err != nil {
		return nil, asStatus(err)
	}
	return &apiv1.UpdateStatusResponse{Object: wrap(o)}, nil
}

const statusSubresource = "status"
