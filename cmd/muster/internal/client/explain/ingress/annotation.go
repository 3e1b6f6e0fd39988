package ingress

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

// annotations parses the annotations as the controller does, and reports those that close the Ingress, and
// excess hosts. Events say the same, but lag behind a change and may outlive it.
func (q *explainer) annotations(ctx context.Context, ing *networkingv1.Ingress) {
	if q.foreign {
		return
	}
	named := &namedObjects{ctx: ctx, q: q}
	q.settings = annotations.Parse(ing, named, ingressclass.Of(ing) == ingressclass.Nginx)
	for _, f := range q.settings.Findings {
		if f.Cause.Args.Fault == finding.AnnotationFailsClosed && !named.unread {
			q.problemf("annotation problem: %s", f.Message)
		}
	}
	names, why := translate.Excess(ing, q.settings)
	for _, name := range names {
		q.excess[name] = true
	}
	if why != "" {
		q.problemf("%s", why)
	}
}

// namedObjects looks up the objects that annotations refer to, during one call.
type namedObjects struct {
	ctx context.Context
	q   *explainer
	// unread is set if one of the objects could not be read, and may exist.
	unread bool
}

func (n *namedObjects) Secret(name string) *corev1.Secret {
	return getNamed[*corev1.Secret](n, "Secrets", name)
}

func (n *namedObjects) ConfigMap(name string) *corev1.ConfigMap {
	return getNamed[*corev1.ConfigMap](n, "ConfigMaps", name)
}

func getNamed[T sdk.Object](n *namedObjects, what, name string) (none T) {
	if name == "" {
		return none
	}
	obj, err := sdk.Get[T](n.ctx, n.q.client, n.q.Namespace, name)
	if n.q.read(what+" in "+n.q.Namespace, err) {
		return obj
	}
	n.unread = n.unread || !apierrors.IsNotFound(err)
	return none
}
