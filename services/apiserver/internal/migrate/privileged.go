package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psaapi "k8s.io/pod-security-admission/api"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// labelPrivileged labels each namespace in which a pod or workload exceeds baseline, and which has a writer who would no
// longer be allowed to create it. Other namespaces get no label, because the label would let their future users become root.
func labelPrivileged(ctx context.Context, c Cluster) error {
	for e := range c.View.List("namespaces", "") {
		var namespace corev1.Namespace
		if err := namespace.Unmarshal(e.Value()); err != nil {
			return fmt.Errorf("decode namespace %s: %w", e.Key.Name, err)
		}
		if _, labelled := namespace.Labels[psaapi.EnforceLevelLabel]; labelled || namespace.DeletionTimestamp != nil {
			continue
		}
		workload, writer, err := c.privilegedUse(namespace.Name)
		if err != nil {
			return err
		}
		if writer == "" {
			continue
		}
		if err := c.set(ctx, e, "labels", psaapi.EnforceLevelLabel, string(psaapi.LevelPrivileged)); err != nil {
			return err
		}
		c.Logger.Warn("a namespace was labelled as privileged, because its users run pods with access to nodes; remove the label to deny that",
			"namespace", namespace.Name, "label", psaapi.EnforceLevelLabel, "workload", workload, "user", writer)
	}
	return nil
}

// privilegedUse returns a workload of the namespace that exceeds baseline, and a subject that may write pods or workloads
// only through a RoleBinding. The writer is "" unless there are both.
func (c Cluster) privilegedUse(namespace string) (workload, writer string, err error) {
	subjects, err := boundSubjects(c.View, namespace)
	if err != nil || len(subjects) == 0 {
		return "", "", err
	}
	var writes []auth.Request
	for _, k := range c.Objects.Kinds().Kinds() {
		if k.Template == nil && k.StoreResource() != "pods" {
			continue
		}
		names, err := beyondBaseline(c.View, k, namespace)
		if err != nil {
			return "", "", err
		}
		if workload == "" && len(names) > 0 {
			workload = k.Singular + "/" + names[0]
		}
		writes = append(writes, auth.Request{Verb: "create", Resource: k.GroupResource()})
		for _, name := range append(names, "") { // A role may allow only certain names.
			writes = append(writes, auth.Request{Verb: "update", Resource: k.GroupResource(), Name: name})
			writes = append(writes, auth.Request{Verb: "patch", Resource: k.GroupResource(), Name: name})
		}
	}
	if workload == "" {
		return "", "", nil
	}
	authorizer := c.Objects.Authorizer()
	for _, subject := range subjects {
		confined := slices.ContainsFunc(writes, func(write auth.Request) bool {
			write.User = userOf(subject)
			everywhere, _ := authorizer.Decide(write)
			write.Namespace = namespace
			here, _ := authorizer.Decide(write)
			return here && !everywhere
		})
		if confined {
			return workload, subject.Kind + "/" + subject.Name, nil
		}
	}
	return "", "", nil
}

// beyondBaseline returns the names of a namespace's objects of one kind that exceed baseline.
func beyondBaseline(view state.View, k *registry.Kind, namespace string) (names []string, err error) {
	for e := range view.List(k.StoreResource(), namespace) {
		obj, err := decode(k, e)
		if err != nil {
			return nil, err
		}
		template := admission.TemplateOf(k, obj)
		if template == nil || isOldRevision(obj) || isFinishedPod(obj) {
			continue
		}
		violations, err := admission.BeyondBaseline(&template.ObjectMeta, &template.Spec)
		if err != nil {
			return nil, err
		}
		if violations != "" {
			names = append(names, obj.GetName())
		}
	}
	return names, nil
}

// isFinishedPod reports whether an object is a pod that will not run again, such as an administrator's debugging pod.
func isFinishedPod(obj registry.Object) bool {
	pod, ok := obj.(*corev1.Pod)
	return ok && (pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed)
}

// isOldRevision reports whether an object is only part of a Deployment's history.
func isOldRevision(obj registry.Object) bool {
	set, ok := obj.(*appsv1.ReplicaSet)
	if !ok || set.Spec.Replicas == nil || *set.Spec.Replicas > 0 {
		return false
	}
	owner := metav1.GetControllerOfNoCopy(set)
	return owner != nil && owner.Kind == "Deployment"
}

// boundSubjects returns the subjects of a namespace's RoleBindings.
func boundSubjects(view state.View, namespace string) (subjects []rbacv1.Subject, err error) {
	for e := range view.List("rolebindings."+rbacv1.GroupName, namespace) {
		var binding rbacv1.RoleBinding
		if err := binding.Unmarshal(e.Value()); err != nil {
			return nil, fmt.Errorf("decode rolebinding %s/%s: %w", namespace, e.Key.Name, err)
		}
		for _, subject := range binding.Subjects {
			subject.Namespace = cmp.Or(subject.Namespace, namespace)
			subjects = append(subjects, subject)
		}
	}
	return subjects, nil
}

// userOf returns the least privileged user that a subject stands for.
func userOf(subject rbacv1.Subject) access.User {
	switch subject.Kind {
	case rbacv1.GroupKind:
		return access.User{Groups: []string{subject.Name, access.Authenticated}}
	case rbacv1.ServiceAccountKind:
		name := access.ServiceAccountPrefix + subject.Namespace + ":" + subject.Name
		return access.User{Name: name, Groups: append(access.ServiceAccountGroups(subject.Namespace), access.Authenticated)}
	}
	return access.User{Name: subject.Name, Groups: []string{access.Authenticated}}
}
