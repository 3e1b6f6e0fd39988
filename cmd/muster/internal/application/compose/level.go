package compose

import (
	"context"
	"errors"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/sdk"
)

// level5Remedy returns why the project cannot use feature level 5 and what to do, or "" if it can. A project never returns
// to a lower level.
func (d *deployment) level5Remedy(ctx context.Context) string {
	if d.usesLevel5(d.before) {
		return ""
	}
	var prerequisites []sdk.Operation
	if d.newNamespace {
		prerequisites = append(prerequisites, sdk.CreateOp(d.namespace()))
	}
	if d.belowLevel5(ctx, d.before, prerequisites...) {
		return "the cluster is below feature level 5: upgrade it, and run `muster member raise-level`"
	}
	for _, node := range d.nodes { // An updated service could not return to its volume on such a node.
		if isOutdated(node) {
			return "node " + node.Name + " has an older version: upgrade or remove the node"
		}
	}
	return ""
}

func (c *Client) usesLevel5(s watched.Snapshot) bool {
	return slices.ContainsFunc(c.deployed(s), func(u *unit) bool { return !isLegacy(u) })
}

// belowLevel5 reports whether the servers reject the options of level 5. It uses a dry run, because a tenant may not query the
// feature level. Any other error is left to the caller's own writes.
func (c *Client) belowLevel5(ctx context.Context, s watched.Snapshot, prerequisites ...sdk.Operation) bool {
	if c.usesLevel5(s) {
		return false
	}
	_, err := new(sdk.Transaction).Add(prerequisites...).Add(sdk.CreateOp(c.levelProbe())).DryRun(ctx, c.API)
	rejection, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok || rejection.ErrStatus.Details == nil {
		return false
	}
	options := field.NewPath("spec", "template", "metadata", "annotations").Key(dockercompat.ContainerOptions).String()
	return slices.ContainsFunc(rejection.ErrStatus.Details.Causes, func(cause metav1.StatusCause) bool { return cause.Field == options })
}

// levelProbe returns a workload that is valid from level 5.
func (c *Client) levelProbe() *appsv1.Deployment {
	const name = "probe"
	var options dockercompat.Options
	options.NoServiceVariables = true
	probe := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: c.Namespace, GenerateName: "compose-" + name + "-"}}
	probe.Spec.Selector = &metav1.LabelSelector{MatchLabels: c.labels()}
	probe.Spec.Template.Labels = c.labels()
	probe.Spec.Template.Annotations = map[string]string{
		dockercompat.ContainerOptions: dockercompat.EncodeOptions(map[string]dockercompat.Options{name: options}),
	}
	probe.Spec.Template.Spec.Containers = []corev1.Container{{Name: name, Image: name}}
	return probe
}

// mayBeOutdated uses the cluster's feature level if the user cannot read the Node.
func (c *Client) mayBeOutdated(ctx context.Context, s watched.Snapshot, name string) bool {
	node, err := sdk.Get[*corev1.Node](ctx, c.API, "", name)
	if err != nil {
		return c.belowLevel5(ctx, s)
	}
	return isOutdated(node)
}

func isOutdated(node *corev1.Node) bool {
	level := nodefeatures.Level(node)
	return level > 0 && level < 5
}
