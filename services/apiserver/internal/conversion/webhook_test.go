package conversion_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/conversion"
)

// Whoever gives up waits no longer for a webhook that hangs, and neither do those behind it.
func TestHangingWebhook(t *testing.T) {
	begun, release := make(chan struct{}, 100), make(chan struct{})
	program := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		begun <- struct{}{}
		<-release
	}))
	defer program.Close()
	defer close(release)
	webhooks, err := conversion.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	convert := webhooks.Converter(&apiextensionsv1.CustomResourceDefinition{Spec: apiextensionsv1.CustomResourceDefinitionSpec{
		Group:    "example.com",
		Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1"}, {Name: "v2"}},
		Conversion: &apiextensionsv1.CustomResourceConversion{Strategy: apiextensionsv1.WebhookConverter, Webhook: &apiextensionsv1.WebhookConversion{
			ConversionReviewVersions: []string{"v1"}, ClientConfig: &apiextensionsv1.WebhookClientConfig{URL: &program.URL},
		}},
	}})
	ctx, cancel := context.WithCancel(t.Context())
	answers := make(chan error)
	const calls = 70 // more than are made at once
	for range calls {
		go func() {
			_, err := convert(ctx, &unstructured.UnstructuredList{Items: []unstructured.Unstructured{{Object: map[string]any{
				"apiVersion": "example.com/v1", "kind": "Book", "metadata": map[string]any{"name": "a"},
			}}}}, schema.GroupVersion{Group: "example.com", Version: "v2"})
			answers <- err
		}()
	}
	for range 64 {
		<-begun
	}
	cancel()
	for range calls {
		if err := <-answers; !errors.Is(err, context.Canceled) {
			t.Errorf("ended with %v", err)
		}
	}
	if len(begun) > 0 {
		t.Errorf("%d calls more than allowed", len(begun))
	}
}
