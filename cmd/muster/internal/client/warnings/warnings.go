// Package warnings reads the warning events of an object.
package warnings

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/sdk"
)

// Active returns the active warnings of an object of any kind, newest first.
func Active(ctx context.Context, client *sdk.Client, kind string, obj metav1.Object) ([]*corev1.Event, error) {
	about := fields.Set{"involvedObject.kind": kind, "involvedObject.name": obj.GetName()}
	page, err := sdk.List[*corev1.Event](ctx, client, sdk.ListOptions{Namespace: cmp.Or(obj.GetNamespace(), metav1.NamespaceDefault), FieldSelector: about.AsSelector().String()})
	if err != nil {
		return nil, err
	}
	return warning.Active(page.Items, obj.GetUID()), nil
}
