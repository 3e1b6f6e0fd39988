// Package admission implements Kubernetes' built-in admission plugins, which mutate and validate objects
// before they are stored. A plugin reads other objects through the change's plan, and these reads become
// preconditions of the transaction.
package admission

import (
	"cmp"
	"errors"
	"iter"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	k8s "k8s.io/apiserver/pkg/admission"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Operation is what a request does to its object.
type Operation string

// The operations that admission sees.
const (
	Create Operation = "CREATE"
	Update Operation = "UPDATE"
	// Only hooks see Delete and Connect.
	Delete  Operation = "DELETE"
	Connect Operation = "CONNECT"
)

// Found is an encoded object that a plugin has read from the store.
type Found struct {
	Value []byte
	// Entry is used by Depend.
	Entry *state.Entry
}

// View is the state that plugins read, including the earlier changes of the same transaction. It is used by
// one goroutine and does not block.
type View interface {
	// Get returns an object, and makes it a precondition of the transaction.
	Get(resource, namespace, name string) (Found, bool)
	// Peek is like Get, but adds no precondition.
	Peek(resource, namespace, name string) (Found, bool)
	// List yields the objects of a resource in a namespace, or in all namespaces if that is empty. It adds no
	// precondition.
	List(resource, namespace string) iter.Seq[Found]
	// Depend makes an object a precondition of the transaction.
	Depend(found Found)
	// Mark identifies the content of a resource across all namespaces. Data derived from its objects can be
	// cached while the mark is the same.
	Mark(resource string) state.Mark
	// Stored yields the objects that Mark describes. It omits the transaction's changes, which may never be
	// committed.
	Stored(resource string) iter.Seq[Found]
}

// Request is a change of one object. Plugins may change Object and nothing else.
type Request struct {
	Operation   Operation
	Kind        *registry.Kind
	Namespace   string
	Name        string
	Subresource string
	Object      registry.Object
	// Old is the object before an update.
	Old registry.Object
	// Parent is the object that a subresource such as a binding acts on. It must not be modified.
	Parent registry.Object
	User   access.User
	// Confined is true if the client has waived its permissions in other namespaces.
	Confined bool
	View     View
	// Level is the cluster's feature level.
	Level uint32
	// Kinds are the served kinds. RequestKind is the version that the client uses, while Kind is the version
	// that the change is planned in.
	Kinds       *registry.Table
	RequestKind *registry.Kind
	// DryRun is true if nothing will be stored. Options are the operation's options.
	DryRun  bool
	Options runtime.Object
	// Stream holds the options of a CONNECT request, which has no object.
	Stream runtime.Object
	// CallCache holds the results of external calls.
	CallCache *CallCache
	// Annotate adds an audit annotation to the request.
	Annotate func(key, value string)
	// Warn sends the client a warning. It may be called several times with the same
	// text, if the change is planned again.
	Warn func(text string)

	attributes k8s.Attributes
	in         *corev1.Namespace
}

// Forbidden wraps a plugin's error as Kubernetes does.
func (r *Request) Forbidden(err error) error {
	if apierrors.IsForbidden(err) {
		return err
	}
	return finding.Reject(apierrors.NewForbidden(r.Kind.GroupResource(), r.named(), err), finding.In(err)...)
}

func (r *Request) deny(text string) error { return r.Forbidden(errors.New(text)) }

// named returns the object's name for messages.
func (r *Request) named() string {
	return cmp.Or(r.Name, r.Object.GetName(), r.Object.GetGenerateName(), "Unknown")
}

// plugin is an admission plugin. It runs for the kinds and subresources that name it.
type plugin struct {
	name string
	// templates also runs the plugin for every kind with a pod template.
	templates bool
	// subresources also runs the plugin for the subresources through which a client sends the whole object, such as status.
	subresources bool
	// admit mutates the object, before validation.
	admit func(*Request) error
	// check validates the final object.
	check func(*Request) error
}

// Options configure the plugins and hooks.
type Options struct {
	// Selection enables and disables plugins.
	Selection Selection
	// TokenVolume gives every pod the volume with its service account's token.
	TokenVolume bool
	// DefaultTolerations sets how long pods tolerate a failed node.
	DefaultTolerations DefaultTolerations
	// DashboardPort is the port that workloads must leave to the dashboard.
	DashboardPort DashboardPort
	// ServedPort returns the port that the dashboard listens on, which is reserved too. It may be nil.
	ServedPort func() DashboardPort
	// Settings override DefaultTolerations and DashboardPort.
	Settings *settings.Live
	// Authorizer decides which policy parameters a user may read; nil allows all. The plugins for owner references
	// and for the namespace boundary require it.
	Authorizer *auth.Authorizer
	// Checks run after the plugins' checks.
	Checks []Check
	// Hooks run after the plugins, in this order.
	Hooks []Hook
}

// Check normalizes and validates the few objects that configure a feature. Unlike a Hook, it costs other objects no allocation.
type Check struct {
	// Selects sees every object that is written, before mutating admission.
	Selects func(*registry.Kind, registry.Object) bool
	// Admit may change a selected object, after the plugins. It may be nil.
	Admit func(*Request) error
	// Validate sees a selected object as it will be stored.
	Validate func(*Request) error
}

// Chain maps kinds to their plugins. It is immutable after New and may be used from any goroutine.
type Chain struct {
	byKind map[*registry.Kind]map[string]Plugins // by subresource
	checks []Check
	// everyKind also runs for custom resources and all subresources.
	everyKind Plugins
	selection Selection
	boundary  boundary
}

// New returns the chain for the served kinds.
func New(kinds *registry.Table, o Options) *Chain {
	c := &Chain{byKind: map[*registry.Kind]map[string]Plugins{}, checks: o.Checks, selection: o.Selection, boundary: boundary{o.Authorizer}}
	if o.Selection.enables(ownerReferencesPlugin) {
		c.everyKind = Plugins{{name: ownerReferencesPlugin, check: ownerReferences{o.Authorizer}.check}}
	}
	all := slices.DeleteFunc(plugins(o), func(p plugin) bool { return o.Selection.Disables(p.name) })
	for _, k := range kinds.Kinds() {
		c.add(k, "", all.named(k.Admission, k.Template != nil))
		for _, sub := range k.Subresources {
			c.add(k, sub.Name, all.ofSubresource(k, &sub))
		}
	}
	return c
}

func (c *Chain) add(k *registry.Kind, subresource string, plugins Plugins) {
	if len(plugins) == 0 {
		return
	}
	if c.byKind[k] == nil {
		c.byKind[k] = map[string]Plugins{}
	}
	c.byKind[k][subresource] = plugins
}

// GuardsNamespaces reports whether NamespaceLifecycle is enabled.
func (c *Chain) GuardsNamespaces() bool { return !c.selection.Disables("NamespaceLifecycle") }

// For returns the plugins for a kind and subresource. Most kinds have none.
func (c *Chain) For(k *registry.Kind, subresource string) Plugins {
	return c.byKind[k][subresource]
}

// ForObject is For, followed by the plugins for every kind and the Checks that select an object.
func (c *Chain) ForObject(k *registry.Kind, subresource string, obj registry.Object) Plugins {
	plugins := append(slices.Clip(c.For(k, subresource)), c.everyKind...)
	for _, check := range c.checks {
		if subresource == "" && check.Selects(k, obj) {
			plugins = append(slices.Clip(plugins), plugin{admit: check.Admit, check: check.Validate})
		}
	}
	return plugins
}

// Plugins are called in order, until one rejects the change.
type Plugins []plugin

// named returns the plugins with the given names, and those for pod templates if templates is true.
func (l Plugins) named(names []string, templates bool) Plugins {
	var out Plugins
	for _, p := range l {
		if slices.Contains(names, p.name) || (templates && p.templates) {
			out = append(out, p)
		}
	}
	return out
}

// ofSubresource returns the plugins that a subresource names, and those of its kind that also run for subresources.
func (l Plugins) ofSubresource(k *registry.Kind, sub *registry.Subresource) Plugins {
	isWhole := sub.NewObject == nil && !sub.Stream
	return slices.DeleteFunc(slices.Clone(l), func(p plugin) bool {
		isInherited := isWhole && p.subresources && slices.Contains(k.Admission, p.name)
		return !isInherited && !slices.Contains(sub.Admission, p.name)
	})
}

// Admit lets the plugins change r.Object.
func (l Plugins) Admit(r *Request) error {
	for _, p := range l {
		if p.admit == nil {
			continue
		}
		if err := p.admit(r); err != nil {
			return err
		}
	}
	return nil
}

// Check lets the plugins validate r.Object as it will be stored.
func (l Plugins) Check(r *Request) error {
	for _, p := range l {
		if p.check == nil {
			continue
		}
		if err := p.check(r); err != nil {
			return err
		}
	}
	return nil
}
