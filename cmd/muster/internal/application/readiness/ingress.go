package readiness

import (
	"context"
	"fmt"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/ingress"
	"github.com/musterhq/muster/sdk"
)

var ingressKind = schema.GroupKind{Group: networkingv1.GroupName, Kind: "Ingress"}

// evaluateIngress requires an address, which Muster assigns once a proxy is ready.
func evaluateIngress(u *unstructured.Unstructured) (verdict, bool) {
	addresses, _, _ := unstructured.NestedSlice(u.Object, "status", "loadBalancer", "ingress")
	return pending("no address yet"), len(addresses) == 0
}

// skipsIngress reports whether to stop waiting for an Ingress, and prints why. Only Ingresses that Muster
// serves are certain to get an address.
func (w *Waiter) skipsIngress(ctx context.Context, a *awaited, u *unstructured.Unstructured) bool {
	ing := &networkingv1.Ingress{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, ing); err != nil {
		return false
	}
	// In a new cluster, Muster's IngressClass and the address may not exist yet.
	early := time.Since(a.since) < statusGracePeriod
	classes, err := sdk.List[*networkingv1.IngressClass](ctx, w.Client, sdk.ListOptions{})
	var why string
	switch {
	case apierrors.IsForbidden(err) && !early:
		why = "no address yet, and you cannot list IngressClasses to see which controller should assign one"
	case err == nil:
		if class := ingress.ClassOf(ing, classes.Items); !class.Off || !early {
			why = class.Unserved
		}
	}
	if why != "" {
		_, _ = fmt.Fprintf(w.Err, "Not waiting for %s: %s\n", a.Title, why)
	}
	return why != ""
}

// warnAboutIngress explains why an Ingress with an address would return 503. This does not block, because the
// missing object may come in a later wave or from another client.
func (w *Waiter) warnAboutIngress(ctx context.Context, a *awaited, u *unstructured.Unstructured) {
	ing := &networkingv1.Ingress{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, ing); err != nil {
		return
	}
	for _, fault := range ingress.Faults(ctx, w.Client, ing) {
		_, _ = fmt.Fprintf(w.Err, "Warning: %s: %s\n", a.Title, fault)
	}
}
