// Package ingress implements `muster explain` for Ingresses, Gateways and HTTPRoutes: how an object is
// served, and what prevents that. It reads API objects and queries the backends' nodes, but sends no HTTP
// request to the application.
package ingress

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/causes"
	"github.com/musterhq/muster/cmd/muster/internal/client/warnings"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// Explanation is how an object is served.
type Explanation struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Class describes the object's class and its controller.
	Class string `json:"class,omitempty"`
	// Parents are the Gateways and ListenerSets of a route.
	Parents   []string `json:"parents,omitempty"`
	Addresses []string `json:"addresses,omitempty"`
	// Proxies describes how many of Muster's proxies are ready.
	Proxies      string        `json:"proxies,omitempty"`
	Listeners    []Listener    `json:"listeners,omitempty"`
	Certificates []Certificate `json:"certificates,omitempty"`
	Backends     []Backend     `json:"backends,omitempty"`
	// Warnings are the unresolved warning events, newest first.
	Warnings []Warning `json:"warnings,omitempty"`
	// Unread lists what was not checked because the caller may not read it.
	Unread []string `json:"unread,omitempty"`
	// Hints describe possible problems that may also be intended.
	Hints []string `json:"hints,omitempty"`
	// Problems describe what is broken, with remedies. Works means only that no problem was found.
	Problems []string `json:"problems,omitempty"`
	Works    bool     `json:"works"`
	causes.List
}

// Listener is a Gateway listener.
type Listener struct {
	Name       string `json:"name"`
	Protocol   string `json:"protocol"`
	Port       int32  `json:"port"`
	Host       string `json:"host,omitempty"`
	Routes     int32  `json:"routes"`
	Programmed bool   `json:"programmed"`
}

// Certificate is the certificate in a Secret.
type Certificate struct {
	// Hosts are the hosts that the certificate must cover.
	Hosts  []string `json:"hosts,omitempty"`
	Secret string   `json:"secret"`
	// State describes the issuer and expiry, or why there is no usable certificate.
	State string `json:"state"`
}

// Backend is the backend of a rule.
type Backend struct {
	Rule    string `json:"rule"`
	Service string `json:"service"`
	Port    string `json:"port"`
	// Ready are the addresses of the endpoints that get requests.
	Ready []string `json:"ready"`
	// Note says why there are none.
	Note string `json:"note,omitempty"`
}

// Warning is an event.
type Warning struct {
	Reason  string    `json:"reason"`
	Message string    `json:"message"`
	Last    time.Time `json:"last"`
}

// explainer builds an Explanation.
type explainer struct {
	Explanation
	client *sdk.Client
	began  time.Time
	// foreign is set if another controller serves the object, so that Muster's rules do not apply.
	foreign bool
	// route is the object that is explained.
	route routecheck.Route
	// settings are the parsed annotations of an Ingress. They are empty for other kinds.
	settings *annotations.Settings
	// excess holds the hosts of an Ingress that exceed the host limit.
	excess map[string]bool
	// targets caches the inspected backends.
	targets map[target]Backend
	// backendNotFound is the cause in Muster's condition with the reason BackendNotFound, if a route has one.
	backendNotFound *routecheck.Cause
	// err is the error of the first failed call.
	err error
}

func begin(client *sdk.Client, kind, namespace, name string) *explainer {
	return &explainer{
		Kind: kind, Namespace: namespace, Name: name,
		client:   client,
		began:    time.Now(),
		route:    routecheck.Route{Kind: kind, Name: name},
		settings: &annotations.Settings{},
		excess:   map[string]bool{},
		targets:  map[target]Backend{},
	}
}

// found adds a cause as a problem, or as a hint if the object still works. command, if not empty, shows more.
func (q *explainer) found(c *routecheck.Cause, command string) {
	text := q.AddCause(c)
	if command != "" {
		text += ": see `" + command + "`"
	}
	if c.Severity == finding.Degraded {
		q.hintf("%s", text)
	} else {
		q.problemf("%s", text)
	}
}

// qualified returns an object's name, with its namespace if that is not the namespace of the explained object.
func (q *explainer) qualified(namespace, name string) string {
	if namespace == q.Namespace {
		return name
	}
	return namespace + "/" + name
}

func (q *explainer) problemf(format string, args ...any) {
	q.Problems = appendNew(q.Problems, fmt.Sprintf(format, args...))
}

func (q *explainer) hintf(format string, args ...any) {
	q.Hints = appendNew(q.Hints, fmt.Sprintf(format, args...))
}

func appendNew(list []string, one string) []string {
	if slices.Contains(list, one) {
		return list
	}
	return append(list, one)
}

// read reports whether a call succeeded. The explanation continues without objects that are missing or forbidden.
func (q *explainer) read(what string, err error) bool {
	switch {
	case apierrors.IsForbidden(err):
		q.Unread = appendNew(q.Unread, what)
	case err != nil && !apierrors.IsNotFound(err) && q.err == nil:
		q.err = fmt.Errorf("read %s: %w", what, err)
	}
	return err == nil
}

// proxies checks Muster's proxies, which all hosts share.
func (q *explainer) proxies(ctx context.Context) {
	set, err := sdk.Get[*appsv1.DaemonSet](ctx, q.client, ingressconfig.Namespace, "proxy")
	switch {
	case apierrors.IsNotFound(err):
		q.Proxies = "none"
		q.problemf("there are no proxies: they start with the first route that is served; if this persists, see `kubectl describe namespace %s`", ingressconfig.Namespace)
	case q.read("the proxies", err):
		q.Proxies = fmt.Sprintf("%d of %d ready", set.Status.NumberReady, set.Status.DesiredNumberScheduled)
		if set.Status.NumberReady == 0 {
			q.problemf("no proxy is ready: see `kubectl -n %s describe daemonset,pods`", ingressconfig.Namespace)
		}
		q.failingProxy(ctx)
	}
}

// failingProxy reports a crashing proxy. The DaemonSet counts a node as ready while its old proxy keeps running.
func (q *explainer) failingProxy(ctx context.Context) {
	pods, err := q.proxyPods(ctx)
	if !q.read("the proxies' pods", err) {
		return
	}
	for _, pod := range pods.Items {
		for _, c := range pod.Status.ContainerStatuses {
			if end := podstate.LastExit(&c); !c.Ready && end != nil && end.ExitCode != 0 && pod.DeletionTimestamp == nil {
				q.problemf("the proxy %s fails with exit code %d, and an older proxy may still be serving with the old settings: see `kubectl -n %s logs %[1]s`", pod.Name, end.ExitCode, ingressconfig.Namespace)
				return
			}
		}
	}
}

func (q *explainer) proxyPods(ctx context.Context) (*sdk.Page[*corev1.Pod], error) {
	return sdk.List[*corev1.Pod](ctx, q.client, sdk.ListOptions{Namespace: ingressconfig.Namespace, LabelSelector: ingressconfig.ProxyLabel + "=" + ingressconfig.ProxyName})
}

// end adds the object's warnings, and returns the explanation.
func (q *explainer) end(ctx context.Context, obj metav1.Object) (Explanation, error) {
	events, err := warnings.Active(ctx, q.client, q.Kind, obj)
	q.read("events", err)
	for _, e := range events {
		q.Warnings = append(q.Warnings, Warning{e.Reason, e.Message, warning.Time(e)})
		if found := cause.OfEvent(e); onlyControllerSees(found) {
			q.found(q.route.Warned(found, e.Message), "")
		}
	}
	q.Works = len(q.Problems) == 0
	return q.Explanation, q.err
}

// onlyControllerSees reports whether requests do not reach a backend for a cause that the explainer does not check
// itself, such as another Ingress.
func onlyControllerSees(f finding.Finding) bool {
	checked := f.Args.Fault == finding.AnnotationFailsClosed || f.Args.Fault == finding.MissingParent
	return f.Code == finding.RouteRejected && !checked
}
