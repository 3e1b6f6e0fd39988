package network

import (
	"log/slog"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestConfinement(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		for _, name := range []string{"unlabelled", "privileged", "baseline", "restricted"} {
			namespace := &corev1.Namespace{Name: name}
			if name != "unlabelled" {
				namespace.Labels = map[string]string{podSecurityLabel: name}
			}
			if _, err := sdk.Create(t.Context(), client, namespace); err != nil {
				t.Fatal(err)
			}
		}
		services := informer.New[*corev1.Service](client, informer.Options{})
		web := metav1.ObjectMeta{Name: "web", Annotations: map[string]string{dockercompat.Networks: "[]"}}
		services.Preload([]*corev1.Service{{ObjectMeta: web}})
		c := newConfinement(&Config{Client: client, Services: services, Logger: slog.New(slog.DiscardHandler)})
		go c.run(t.Context())
		c.awaitSync(t.Context())
		for name, want := range map[string]bool{"unlabelled": false, "privileged": false, "baseline": true, "restricted": true, "unknown": true} {
			if got := c.confines(name); got != want {
				t.Errorf("%s: confined is %t, want %t", name, got, want)
			}
		}
	})
}
