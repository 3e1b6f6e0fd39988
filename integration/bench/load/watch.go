package load

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
)

// Watch calls done for the existing objects and for each change, until done returns true. If the server
// closes the watch, as Kubernetes does when a client falls behind, Watch starts again with the existing objects.
func Watch[T any](ctx context.Context, open func(context.Context, metav1.ListOptions) (watch.Interface, error), done func(T) bool) error {
	for {
		w, err := open(ctx, metav1.ListOptions{ResourceVersion: "0"})
		if err != nil {
			return err
		}
		for e := range w.ResultChan() {
			object, ok := e.Object.(T)
			if !ok {
				err = apierrors.FromObject(e.Object)
				break
			}
			if done(object) {
				w.Stop()
				return nil
			}
		}
		w.Stop()
		if err != nil && !apierrors.IsResourceExpired(err) {
			return err
		}
	}
}
