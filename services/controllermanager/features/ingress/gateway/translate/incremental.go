package translate

import (
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// Key identifies a Gateway API object, or an object that Cluster looks up.
type Key struct{ Kind, Namespace, Name string }

func isRoute(kind string) bool { return strings.HasSuffix(kind, "Route") }

// ApplyChanges retranslates what the changed objects affect. Gateway API objects are passed in their current
// state, or nil if deleted; other objects are looked up. It returns false if more than routes are affected.
// The translation is then unusable, and the caller must create a new one.
func (t *Translation) ApplyChanges(changed map[Key]Object) bool {
	routes := map[reference]Object{}
	for key, obj := range changed {
		switch ref := (reference{gatewayv1.GroupName, key.Kind, key.Namespace, key.Name}); {
		case isRoute(key.Kind):
			routes[ref] = obj
		case key.Kind == "Service" || key.Kind == "Namespace":
			if !t.addUsers(reference{"", key.Kind, key.Namespace, key.Name}, routes) {
				return false
			}
		case obj == nil || !t.replace(ref, obj):
			return false
		}
	}
	for ref, obj := range routes {
		if old := t.routes[ref]; old != nil {
			t.removeRoute(old)
		}
		t.addRoute(obj)
	}
	return true
}

// addUsers adds the routes that use an object to routes, and reports whether only routes use the object.
func (t *Translation) addUsers(used reference, routes map[reference]Object) bool {
	for user := range t.users[used] {
		if !isRoute(user.kind) {
			return false
		}
		if _, changed := routes[user]; !changed && t.routes[user] != nil {
			routes[user] = t.routes[user].object
		}
	}
	return true
}

// replace swaps in a new version of an object, and reports whether it translates like the old version. That
// is the most common change, because each new route updates a count in its Gateway's status.
func (t *Translation) replace(ref reference, obj Object) bool {
	if old := t.others[ref]; old != nil {
		t.others[ref] = obj
		return sameSpec(old, obj)
	}
	p := t.parents[ref]
	switch now := obj.(type) {
	case *gatewayv1.GatewayClass:
		old := t.classes[now.Name]
		t.classes[now.Name] = now
		return old != nil && sameSpec(old, now)
	case *gatewayv1.Gateway:
		return p != nil && swap(&p.gateway.Gateway, now)
	case *gatewayv1.ListenerSet:
		return p != nil && swap(&p.set, now)
	case *gatewayv1.BackendTLSPolicy:
		return t.policies[ref] != nil && swap(&t.policies[ref].BackendTLSPolicy, now)
	}
	return false
}

func swap[T Object](place *T, now T) bool {
	old := *place
	*place = now
	return sameSpec(old, now)
}

// sameSpec compares the translated fields of two objects that are not routes.
func sameSpec(a, b Object) bool {
	spec := func(obj Object) any { return reflect.ValueOf(obj).Elem().FieldByName("Spec").Interface() }
	return ageOf(a) == ageOf(b) && reflect.DeepEqual(spec(a), spec(b))
}

func (t *Translation) service(user, service reference) *corev1.Service {
	t.use(user, service)
	return t.cluster.Service(service.namespace, service.name)
}

// namespace returns the Namespace of the object user.
func (t *Translation) namespace(user reference) *corev1.Namespace {
	t.use(user, reference{kind: "Namespace", name: user.namespace})
	return t.cluster.Namespace("", user.namespace)
}

func (t *Translation) use(user, used reference) {
	if t.users[used] == nil {
		t.users[used] = map[reference]bool{}
	}
	t.users[used][user] = true
}
