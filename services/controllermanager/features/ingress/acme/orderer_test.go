package acme

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/schedule"
)

func TestABurstOfOrdersDoesNotPassTheBound(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		o := &orderer{observer: &observer{Client: sdktest.New(t).Client(t)}, counting: make(chan struct{}, 1)}
		var orders sync.WaitGroup
		var begun atomic.Int32
		for i := range 16 {
			c := &certificate{key: controller.Request{Namespace: fmt.Sprint("n", i%2), Name: fmt.Sprint("s", i)}, issuer: &issuer.Issuer{PerNamespace: 3}}
			orders.Go(func() {
				if err := o.begin(t.Context(), c, schedule.Record{}); err == nil {
					begun.Add(1)
				} else if !errors.Is(err, errNamespaceLimit) {
					t.Error(err)
				}
			})
		}
		orders.Wait()
		if begun.Load() != 6 {
			t.Errorf("%d orders have begun in two namespaces that may have 3 each", begun.Load())
		}
	})
}
