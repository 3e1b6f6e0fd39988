package rbac

import (
	"cmp"
	"fmt"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The storage resource names.
const (
	roles               = "roles." + rbacv1.GroupName
	roleBindings        = "rolebindings." + rbacv1.GroupName
	clusterRoles        = "clusterroles." + rbacv1.GroupName
	clusterRoleBindings = "clusterrolebindings." + rbacv1.GroupName
)

// layer is an immutable index of the roles and bindings of one namespace, or of the cluster scope.
type layer struct {
	rolesMark, bindingsMark state.Mark

	roles    map[string]*role
	bindings map[string]*binding    // by name; reused by the next layer
	subjects map[subject][]*granted // in the order of the bindings' names
}

// role is what a stored role allows.
type role struct {
	entry *state.Entry
	rules []rbacv1.PolicyRule
}

// binding is a stored binding.
type binding struct {
	entry    *state.Entry
	name     string
	ref      rbacv1.RoleRef
	subjects []rbacv1.Subject
}

// granted is a binding together with one of its subjects.
type granted struct {
	*binding
	as    *rbacv1.Subject
	order int // of the binding among those of the layer
}

// subject is a user or a group. A service account is represented by its user name.
type subject struct {
	group bool
	name  string
}

// resources returns the role and binding resources of a namespace, or of the cluster scope for "".
func resources(namespace string) (ofRoles, ofBindings string) {
	if namespace == "" {
		return clusterRoles, clusterRoleBindings
	}
	return roles, roleBindings
}

// current reports whether the layer is up to date with the view.
func (l *layer) current(view state.View, namespace string) bool {
	ofRoles, ofBindings := resources(namespace)
	return l.rolesMark == view.Mark(ofRoles, namespace) && l.bindingsMark == view.Mark(ofBindings, namespace)
}

// next returns the layer for the view, reusing what l has already decoded.
func (l *layer) next(view state.View, namespace string) *layer {
	ofRoles, ofBindings := resources(namespace)
	out := &layer{rolesMark: view.Mark(ofRoles, namespace), bindingsMark: view.Mark(ofBindings, namespace)}
	out.roles = l.roles
	if out.rolesMark != l.rolesMark {
		out.roles = l.nextRoles(view, ofRoles, namespace)
	}
	out.bindings, out.subjects = l.bindings, l.subjects
	if out.bindingsMark != l.bindingsMark {
		out.bind(l, view, ofBindings, namespace)
	}
	return out
}

func (l *layer) nextRoles(view state.View, resource, namespace string) map[string]*role {
	out := map[string]*role{}
	for e := range view.List(resource, namespace) {
		known := l.roles[e.Key.Name]
		if known == nil || known.entry != e {
			known = &role{entry: e, rules: rulesOf(e)}
		}
		out[e.Key.Name] = known
	}
	return out
}

// rulesOf decodes the rules of a Role or ClusterRole. A role that cannot be decoded grants nothing.
func rulesOf(e *state.Entry) []rbacv1.PolicyRule {
	var stored rbacv1.ClusterRole
	if e.Key.Namespace != "" {
		var namespaced rbacv1.Role
		if namespaced.Unmarshal(e.Value()) != nil {
			return nil
		}
		return namespaced.Rules
	}
	if stored.Unmarshal(e.Value()) != nil {
		return nil
	}
	return stored.Rules
}

func (l *layer) bind(from *layer, view state.View, resource, namespace string) {
	l.bindings, l.subjects = map[string]*binding{}, map[subject][]*granted{}
	order := 0
	for e := range view.List(resource, namespace) {
		b := from.bindings[e.Key.Name]
		if b == nil || b.entry != e {
			b = bindingOf(e)
		}
		l.bindings[b.name] = b
		for i := range b.subjects {
			s, ok := subjectOf(&b.subjects[i], namespace)
			if ok && !holds(l.subjects[s], b) {
				l.subjects[s] = append(l.subjects[s], &granted{binding: b, as: &b.subjects[i], order: order})
			}
		}
		order++
	}
}

// holds reports whether the last grant comes from the binding, which deduplicates a subject that is named
// twice.
func holds(grants []*granted, b *binding) bool {
	return len(grants) > 0 && grants[len(grants)-1].binding == b
}

func bindingOf(e *state.Entry) *binding {
	b := &binding{entry: e, name: e.Key.Name}
	if e.Key.Namespace != "" {
		var stored rbacv1.RoleBinding
		if stored.Unmarshal(e.Value()) == nil {
			b.ref, b.subjects = stored.RoleRef, stored.Subjects
		}
		return b
	}
	var stored rbacv1.ClusterRoleBinding
	if stored.Unmarshal(e.Value()) == nil {
		b.ref, b.subjects = stored.RoleRef, stored.Subjects
	}
	return b
}

// subjectOf resolves a subject of a binding in the namespace.
func subjectOf(s *rbacv1.Subject, namespace string) (subject, bool) {
	switch s.Kind {
	case rbacv1.UserKind:
		return subject{name: s.Name}, true
	case rbacv1.GroupKind:
		return subject{group: true, name: s.Name}, true
	case rbacv1.ServiceAccountKind:
		namespace = cmp.Or(s.Namespace, namespace)
		return subject{name: "system:serviceaccount:" + namespace + ":" + s.Name}, namespace != ""
	}
	return subject{}, false
}

// describe describes the binding and its subject in Kubernetes' wording.
func (g *granted) describe(namespace string) string {
	kind, name := "ClusterRoleBinding", g.name
	if namespace != "" {
		kind, name = "RoleBinding", g.name+"/"+namespace
	}
	who := g.as.Name
	if g.as.Kind == rbacv1.ServiceAccountKind {
		namespace = cmp.Or(g.as.Namespace, namespace)
		who += "/" + namespace
	}
	return fmt.Sprintf("%s %q of %s %q to %s %q", kind, name, g.ref.Kind, g.ref.Name, g.as.Kind, who)
}
