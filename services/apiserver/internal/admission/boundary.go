package admission

import (
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	psaapi "k8s.io/pod-security-admission/api"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const boundaryPlugin = "NamespaceBoundary"

// boundary keeps a namespace's users from nodes, and from other namespaces' traffic and images. Unlike Pod Security, it
// evaluates the user who writes a pod template, so controllers and administrators need no label on the namespace.
type boundary struct{ authorizer *auth.Authorizer }

func (b boundary) check(r *Request) error {
	if r.Level < level.NamespaceBoundary {
		return nil
	}
	switch obj := r.Object.(type) {
	case *corev1.Namespace:
		return b.checkNamespace(r, obj)
	case *corev1.Secret:
		return nil
	}
	if b.mayEverywhere(r) {
		return nil
	}
	switch obj := r.Object.(type) {
	case *corev1.Service:
		return checkAddresses(r, obj)
	case *appsv1.ControllerRevision:
		template, err := rollout.TemplateOf(obj)
		if err != nil || r.Operation != Create { // No controller creates pods from such data, and the data is immutable.
			return nil
		}
		return b.checkWorkload(r, template, nil)
	}
	return b.checkWorkload(r, TemplateOf(r.Kind, r.Object), TemplateOf(r.Kind, r.Old))
}

// checkWorkload exempts a user whose other cluster-wide permissions give access to nodes anyway. Suppose that a volume provisioner
// creates PersistentVolumes, and helper pods with host paths in its own namespace. It could mount each path through a PersistentVolume.
func (b boundary) checkWorkload(r *Request, template, old *corev1.PodTemplateSpec) error {
	err := checkTemplate(r, template, old)
	if err == nil || r.Confined {
		return err
	}
	createsVolumes, _ := b.authorizer.Decide(auth.Request{User: r.User, Verb: "create", Resource: corev1.Resource("persistentvolumes")})
	if createsVolumes || b.mayRunEverywhere(r) {
		return nil
	}
	return err
}

// mayEverywhere reports whether the user could send the request to every namespace. Such a user could also send it to a
// privileged namespace, so a rejection would protect nothing.
func (b boundary) mayEverywhere(r *Request) bool {
	may := func(verb string) bool {
		allowed, _ := b.authorizer.Decide(auth.Request{
			User: r.User, Verb: verb, Resource: r.Kind.GroupResource(), Subresource: r.Subresource, Name: r.Name,
		})
		return allowed && !r.Confined
	}
	if r.Operation == Update {
		return may("update") || may("patch")
	}
	return may("create")
}

// mayRunEverywhere reports whether the user may create pods, or any kind of workload, in every namespace.
func (b boundary) mayRunEverywhere(r *Request) bool {
	return !r.Confined && slices.ContainsFunc(r.Kinds.Kinds(), func(k *registry.Kind) bool {
		isWorkload := k.Template != nil && k.StoreResource() != "podtemplates"
		if !isWorkload && k.StoreResource() != "pods" {
			return false
		}
		allowed, _ := b.authorizer.Decide(auth.Request{User: r.User, Verb: "create", Resource: k.GroupResource()})
		return allowed
	})
}

// checkNamespace keeps a user who may write Namespaces from lifting the boundary.
func (b boundary) checkNamespace(r *Request, namespace *corev1.Namespace) error {
	wasPrivileged := r.Old != nil && isPrivileged(r.Old.GetLabels())
	if wasPrivileged || !isPrivileged(namespace.Labels) || b.mayRunEverywhere(r) {
		return nil
	}
	return r.Forbidden(fmt.Errorf("the label %s=privileged lets the namespace's users become root on nodes, so it requires the permission "+
		"to create pods in all namespaces: omit the label, or have an administrator set it", psaapi.EnforceLevelLabel))
}

func isPrivileged(namespaceLabels map[string]string) bool {
	return namespaceLabels[psaapi.EnforceLevelLabel] == string(psaapi.LevelPrivileged)
}

// denyUnlessPrivileged returns an error with the problem and its remedies, unless the request's namespace is privileged.
func denyUnlessPrivileged(r *Request, problem, remedy string) error {
	labels, err := namespaceLabels(r)
	if err != nil || isPrivileged(labels) {
		return err
	}
	return denyBoundary(r, fmt.Errorf("%s, which %s: %s, or have an administrator allow access to nodes for all users of the namespace: "+
		"`kubectl label --overwrite namespace %s %s=privileged`", problem, lacksPermission(r), remedy, r.Namespace, psaapi.EnforceLevelLabel))
}

// lacksPermission completes the sentence "…, which" with the reason why mayEverywhere is false.
func lacksPermission(r *Request) string {
	if r.Confined {
		return "is denied in a revision that a user without cluster-wide permissions has written"
	}
	verb, resource := "create", r.Kind.Resource
	if r.Operation == Update {
		verb = "update"
	}
	if r.Subresource != "" {
		resource += "/" + r.Subresource
	}
	return fmt.Sprintf("requires the permission to %s %s in all namespaces", verb, resource)
}

// SecurityLevel returns the strictest Pod Security level that applies to the pods that the user of r creates.
func (c *Chain) SecurityLevel(r *Request) (string, error) {
	labels, err := namespaceLabels(r)
	if err != nil {
		return "", err
	}
	defaults := privileged
	if c.hasBoundary(r) && !c.boundary.mayEverywhere(r) {
		defaults.Enforce.Level = psaapi.LevelBaseline
	}
	policy, _ := psaapi.PolicyToEvaluate(labels, defaults) // Invalid labels mean the strictest.
	return string(policy.Enforce.Level), nil
}

func (c *Chain) hasBoundary(r *Request) bool {
	return r.Level >= level.NamespaceBoundary && !c.selection.Disables(boundaryPlugin)
}
