package scope

import (
	"context"
	"errors"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/sdk"
)

// UsesLevel5 reports whether a deployed service has a template of level 5.
func (sc *Scope) UsesLevel5(s watched.Snapshot) bool {
	return slices.ContainsFunc(sc.Deployed(s), func(u *unit.Unit) bool { return !unit.IsLegacy(u) })
}

// BelowLevel5 reports whether the servers reject the options of level 5. It uses a dry run, because a tenant may not query the
// feature level. Any other error is left to the caller's own writes.
func (sc *Scope) BelowLevel5(ctx context.Context, s watched.Snapshot, prerequisites ...sdk.Operation) bool {
	if sc.UsesLevel5(s) {
		return false
	}
	_, err := new(sdk.Transaction).Add(prerequisites...).Add(sdk.CreateOp(sc.levelProbe())).DryRun(ctx, sc.API)
	rejection, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok || rejection.ErrStatus.Details == nil {
		return false
	}
	options := field.NewPath("spec", "template", "metadata", "annotations").Key(dockercompat.ContainerOptions).String()
	return slices.ContainsFunc(rejection.ErrStatus.Details.Causes, func(cause metav1.StatusCause) bool { return cause.Field == options })
}

// levelProbe returns a workload that is valid from level 5.
func (sc *Scope) levelProbe() *appsv1.Deployment {
	const name = "probe"
	var options dockercompat.Options
	options.NoServiceVariables = true
	probe := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: sc.Namespace, GenerateName: "compose-" + name + "-"}}
	probe.Spec.Selector = &metav1.LabelSelector{MatchLabels: sc.Labels()}
	probe.Spec.Template.Labels = sc.Labels()
	probe.Spec.Template.Annotations = map[string]string{
		dockercompat.ContainerOptions: dockercompat.EncodeOptions(map[string]dockercompat.Options{name: options}),
	}
	probe.Spec.Template.Spec.Containers = []corev1.Container{{Name: name, Image: name}}
	return probe
}

// MayBeOutdated uses the cluster's feature level if the user cannot read the Node.
func (sc *Scope) MayBeOutdated(ctx context.Context, s watched.Snapshot, name string) bool {
	node, err := sdk.Get[*corev1.Node](ctx, sc.API, "", name)
	if err != nil {
		return sc.BelowLevel5(ctx, s)
	}
	return IsOutdated(node)
}

// IsOutdated reports whether a node's agent is known to lack level 5.
func IsOutdated(node *corev1.Node) bool {
	supported := nodefeatures.Level(node)
	return supported > 0 && supported < level.DockerBehaviour
}
