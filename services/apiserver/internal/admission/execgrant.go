package admission

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/agentexec"
)

// anyOtherUser stands for all users except root, between which Pod Security does not distinguish.
const anyOtherUser = 65534

// GrantUsers returns the users with which Pod Security admits a pod's container. r is a request to create the pod.
func (c *Chain) GrantUsers(r *Request, container string) (agentexec.Grant, error) {
	pod, ok := r.Object.(*corev1.Pod)
	if !ok {
		return agentexec.Grant{}, nil
	}
	security := c.For(r.Kind, "").named([]string{"PodSecurity"}, false)
	r.Warn = func(string) {}
	r.Annotate = func(_, _ string) {}
	r.Object = withUser(pod, container, 0)
	err := security.Check(r)
	if !apierrors.IsForbidden(err) {
		return agentexec.Grant{OtherUsers: err == nil, Root: err == nil}, err
	}
	grant := agentexec.Grant{Denial: "with this user, " + err.Error()}
	r.Object = withUser(pod, container, anyOtherUser)
	err = security.Check(r)
	if apierrors.IsForbidden(err) {
		return grant, nil
	}
	grant.OtherUsers = err == nil
	return grant, err
}

// withUser returns a copy of a pod in which one container has another user.
func withUser(pod *corev1.Pod, container string, uid int64) *corev1.Pod {
	pod = pod.DeepCopy()
	change := func(name string, context **corev1.SecurityContext) {
		if name == container {
			*context = cmp.Or(*context, &corev1.SecurityContext{})
			(*context).RunAsUser = &uid
			(*context).RunAsNonRoot = new(uid != 0)
		}
	}
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			change(list[i].Name, &list[i].SecurityContext)
		}
	}
	for i := range pod.Spec.EphemeralContainers {
		c := &pod.Spec.EphemeralContainers[i]
		change(c.Name, &c.SecurityContext)
	}
	return pod
}
