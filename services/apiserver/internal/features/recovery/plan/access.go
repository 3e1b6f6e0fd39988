package plan

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/musterhq/muster/services/apiserver/internal/auth/grants"
)

// This file has the rule that an undo or a restore gives no access back. Suppose that a namespace is deleted, and one of
// its users is then removed from the cluster. No record shows that the user should lose the namespace too, so no user's
// binding returns with it. Only an undo that is about the access itself grants it again.

func isBinding(o *Object) bool {
	return o.GroupVersionKind().Group == rbacv1.GroupName && (o.GetKind() == "RoleBinding" || o.GetKind() == "ClusterRoleBinding")
}

func isRole(o *Object) bool {
	return o.GroupVersionKind().Group == rbacv1.GroupName && (o.GetKind() == "Role" || o.GetKind() == "ClusterRole")
}

// isDeliberate reports whether the user has named an object, or undoes a command that changed nothing but access.
func (p *planner) isDeliberate(key Key) bool {
	if p.backup != nil {
		return false
	}
	if p.Selected != nil && p.Selected(key) {
		return true
	}
	return !slices.ContainsFunc(p.Change.Objects, func(d Delta) bool {
		isUpdate := d.Before != nil && !d.Deletes()
		updatesMarks := isUpdate && (d.Key().Kind == namespaceKind || (marksOf(d.object()) != nil && len(p.Change.Objects) == 1))
		return !isBinding(d.object()) && !isRole(d.object()) && !updatesMarks
	})
}

// limitCreation removes from an object the access that must not return. It reports whether the rest is to be created.
func (p *planner) limitCreation(o *Object) bool {
	key := KeyOf(o)
	switch {
	case isBinding(o):
		return p.limitSubjects(o, nil)
	case isRole(o):
		return p.limitRoleCreation(o)
	case key.Kind == secretKind && text(o, "type") == string(corev1.SecretTypeServiceAccountToken):
		if p.survives(key.Namespace, o.GetAnnotations()[corev1.ServiceAccountNameKey]) {
			p.warn(key, "Not restored, because its deletion has revoked the token. For a new token, create the Secret again.")
			return false
		}
	case p.backup != nil:
		p.omitMarks(o)
	}
	return true
}

func marksOf(o *Object) []grants.Mark {
	if o.GroupVersionKind().Group != corev1.GroupName {
		return nil
	}
	return grants.MarksOf(o.GetKind())
}

// omitMarks removes the grants of a saved Namespace or Service. Unlike a deletion, a backup does not show whether they were removed later.
func (p *planner) omitMarks(o *Object) {
	for _, mark := range marksOf(o) {
		path := []string{"metadata", mark.Field, mark.Key}
		if value := text(o, path...); mark.Widens("", value) {
			unset(o, path...)
			p.warn(KeyOf(o), "Its %s is not restored, because that may have been revoked. To grant it, run `%s`.",
				mark.Key, mark.Command(o.GetNamespace(), o.GetName(), value))
		}
	}
}

// survives reports whether a ServiceAccount of a backup still exists. What it has lost since was then taken from it on purpose.
func (p *planner) survives(namespace, name string) bool {
	key := Key{Kind: "ServiceAccount", Namespace: namespace, Name: name}
	saved := p.deleted.byKey[key]
	if p.backup == nil || saved == nil {
		return false
	}
	live := p.peek(key)
	return live != nil && live.GetUID() == saved.GetUID()
}

// limitSubjects removes the subjects that must not return to a binding, which has those that are bound already. It reports
// false if it has removed the last subject.
func (p *planner) limitSubjects(o *Object, bound []rbacv1.Subject) bool {
	key := KeyOf(o)
	binding := typed[rbacv1.RoleBinding](o)
	var kept []any
	var added []rbacv1.Subject
	for i, fields := range items(o, "subjects") {
		s := binding.Subjects[i]
		account, isAccount := grants.AccountOf(s, key.Namespace)
		wasRevoked := grants.IsPerson(s) || (isAccount && p.survives(account.Namespace, account.Name))
		if wasRevoked && !slices.Contains(bound, s) {
			added = append(added, s)
		} else {
			kept = append(kept, fields)
		}
	}
	switch {
	case len(added) == 0:
		return true
	case p.isDeliberate(key):
		p.warn(key, "This grants the role %s to %s again.", binding.RoleRef.Name, grants.Describe(added))
		return true
	}
	name := key.Name
	unset(o, "subjects")
	if len(kept) > 0 {
		set(o, kept, "subjects")
	}
	if len(kept)+len(bound) > 0 {
		name += "-restored"
	}
	p.warn(key, "The role %s is not granted to %s again, because that access may have been revoked. To grant it, run `%s`.",
		binding.RoleRef.Name, grants.Describe(added), grants.Command(key.Namespace, name, binding.RoleRef, added))
	return len(kept) > 0
}

// limitRoleCreation reports false for a role to which a remaining binding binds users.
func (p *planner) limitRoleCreation(role *Object) bool {
	key := KeyOf(role)
	if _, isListed := p.bindings[key.Namespace]; !isListed {
		bindings, err := p.cluster.Bindings(key.Namespace)
		p.bindings[key.Namespace] = bindings
		p.err = cmp.Or(p.err, err)
	}
	var people []rbacv1.Subject
	for _, o := range p.bindings[key.Namespace] {
		if text(o, "roleRef", "kind") == role.GetKind() && text(o, "roleRef", "name") == key.Name {
			people = append(people, typed[rbacv1.RoleBinding](o).Subjects...)
		}
	}
	people = slices.DeleteFunc(people, func(s rbacv1.Subject) bool { return !grants.IsPerson(s) })
	switch {
	case len(people) == 0:
	case p.isDeliberate(key):
		p.warn(key, "This grants its permissions to %s again.", grants.Describe(people))
	default:
		p.skip(role, "Not restored, because it would grant its permissions to %s again.", grants.Describe(people))
		return false
	}
	return true
}

// limitUpdate removes from want the access that live no longer grants, and that must not return.
func (p *planner) limitUpdate(live, want *Object) {
	switch {
	case isBinding(live):
		binding := typed[rbacv1.RoleBinding](live)
		if binding.RoleRef == typed[rbacv1.RoleBinding](want).RoleRef {
			p.limitSubjects(want, binding.Subjects)
		} else { // The command has replaced the binding.
			p.limitFields(live, want, "This gives the binding its former role.", []string{"roleRef"}, []string{"subjects"})
		}
	case isRole(live) && grants.Widens(typed[rbacv1.Role](live).Rules, typed[rbacv1.Role](want).Rules):
		p.limitFields(live, want, "This grants permissions that the role has lost.", []string{"rules"})
	default:
		for _, grant := range marksOf(live) {
			path := []string{"metadata", grant.Field, grant.Key}
			if grant.Widens(text(live, path...), text(want, path...)) {
				p.limitFields(live, want, "This grants what "+grant.Key+" now denies.", path)
			}
		}
	}
}

// limitFields keeps the present values of fields whose former values have an effect on access, unless the user wants that effect.
func (p *planner) limitFields(live, want *Object, effect string, paths ...[]string) {
	key := KeyOf(live)
	if p.isDeliberate(key) {
		p.warn(key, "%s", effect)
		return
	}
	for _, path := range paths {
		unset(want, path...)
		if value := field(live, path...); value != nil {
			set(want, value, path...)
		}
	}
	p.warn(key, "It keeps its present permissions, because the undo would give access back. To undo that too, run `muster undo %d --only %s`.",
		p.Change.ID, key.argument())
}
