package podproxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// ErrNoEndpoints means that a Service has no ready endpoints.
var ErrNoEndpoints = errors.New("no endpoints available")

// Endpoint is an endpoint of a Service.
type Endpoint struct {
	// Host is its address, with the port.
	Host string
	// Dial connects to the endpoint.
	Dial Dial

	pod  *Pod // nil if the endpoint is not a pod on a node
	ip   string
	port int32
}

// Resolve is Service for the server's own calls to webhooks and aggregated API servers. These may be outside
// the cluster, so it also accepts ExternalName Services. As in Kubernetes, users' proxy requests do not.
func (f *Finder) Resolve(ctx context.Context, namespace, name string, port int32) (Endpoint, error) {
	number := strconv.Itoa(int(port))
	svc, err := f.service(ctx, namespace, name)
	if err == nil && svc.Spec.Type == corev1.ServiceTypeExternalName {
		return Endpoint{Host: net.JoinHostPort(svc.Spec.ExternalName, number), Dial: Direct}, nil
	}
	all, err := f.shuffled(ctx, namespace, name, number)
	if err != nil {
		return Endpoint{}, err
	}
	chosen := all[0]
	if chosen.pod != nil {
		chosen.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) { return f.dialWithFailover(ctx, all) }
	}
	return chosen, nil
}

func (f *Finder) service(ctx context.Context, namespace, name string) (*corev1.Service, error) {
	kind, ok := f.objects.Kinds().ByKind(corev1.SchemeGroupVersion.WithKind("Service"))
	if !ok {
		return nil, apierrors.NewInternalError(errors.New("services are not served"))
	}
	return read[*corev1.Service](ctx, f, objects.Target{Kind: kind, Namespace: namespace, Name: name})
}

// Service chooses a ready endpoint of a service at random. The port is its name or number.
func (f *Finder) Service(ctx context.Context, namespace, name, port string) (Endpoint, error) {
	all, err := f.shuffled(ctx, namespace, name, port)
	if err != nil {
		return Endpoint{}, err
	}
	return all[0], nil
}

// shuffled returns at least one ready endpoint of a service, in random order.
func (f *Finder) shuffled(ctx context.Context, namespace, name, port string) ([]Endpoint, error) {
	all, err := f.Ready(ctx, namespace, name, port)
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("%w for service %q", ErrNoEndpoints, name)
	}
	jitter.Shuffle(all)
	return all, err
}

// Ready returns the ready endpoints of a service.
func (f *Finder) Ready(ctx context.Context, namespace, name, port string) ([]Endpoint, error) {
	svc, err := f.service(ctx, namespace, name)
	if err != nil {
		return nil, err
	}
	lists, ok := f.objects.Kinds().ByResource(schema.GroupVersionResource{Group: discoveryv1.GroupName, Version: "v1", Resource: "endpointslices"})
	if !ok {
		return nil, apierrors.NewInternalError(errors.New("endpoints are not served"))
	}
	if number, err := strconv.ParseInt(port, 10, 64); err == nil {
		if port, err = portName(svc, number); err != nil {
			return nil, err
		}
	}
	stored, err := f.objects.ReadList(ctx, objects.Target{Kind: lists, Namespace: namespace}, discoveryv1.LabelServiceName+"="+name, "")
	if err != nil {
		return nil, err
	}
	var all []Endpoint
	for _, s := range stored {
		obj, err := s.Decode()
		if err != nil {
			return nil, err
		}
		all = append(all, f.endpoints(obj.(*discoveryv1.EndpointSlice), port)...)
	}
	return all, nil
}

// portName is the name of the service's port with a number.
func portName(svc *corev1.Service, number int64) (string, error) {
	for _, p := range svc.Spec.Ports {
		if int64(p.Port) == number {
			return p.Name, nil
		}
	}
	return "", apierrors.NewServiceUnavailable(fmt.Sprintf("no service port %d found for service %q", number, svc.Name))
}

// endpoints returns the slice's ready endpoints that have the port.
func (f *Finder) endpoints(s *discoveryv1.EndpointSlice, port string) []Endpoint {
	var out []Endpoint
	for _, p := range s.Ports {
		if ptr.Deref(p.Name, "") != port || p.Port == nil {
			continue
		}
		for i := range s.Endpoints {
			e := &s.Endpoints[i]
			ip := net.ParseIP(e.Addresses[0])
			if !ptr.Deref(e.Conditions.Ready, true) || ip == nil || !ip.IsGlobalUnicast() {
				continue
			}
			found := Endpoint{Host: net.JoinHostPort(e.Addresses[0], strconv.Itoa(int(*p.Port))), Dial: Direct}
			if ref := e.TargetRef; ref != nil && ref.Kind == "Pod" && e.NodeName != nil {
				pod := Pod{Node: *e.NodeName, Namespace: s.Namespace, Name: ref.Name, UID: string(ref.UID)}
				found.pod, found.ip, found.port = &pod, e.Addresses[0], *p.Port
				found.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) { return f.Dial(ctx, pod, *p.Port) }
			}
			out = append(out, found)
		}
	}
	return out
}
