// Package conversion calls CRD conversion webhooks and validates their responses.
//
// Kubernetes' converter cannot be canceled, and it imports client-go's scheme, which would add every alpha and beta
// API to the binary. The tests compare this package's requests, results and errors with that converter's.
package conversion

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apiextensionsv1beta1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apiserver/pkg/util/webhook"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
	"github.com/musterhq/muster/services/apiserver/internal/webhookclient"
)

const (
	// timeout bounds one webhook call.
	timeout = 30 * time.Second
	// maxConcurrentCalls limits the calls to one webhook.
	maxConcurrentCalls = 64
)

// Webhooks creates converters for CRDs.
type Webhooks struct{ clients webhook.ClientManager }

// New returns Webhooks.
func New(services webhookclient.Services) (*Webhooks, error) {
	clients, err := webhook.NewClientManager(
		[]schema.GroupVersion{apiextensionsv1.SchemeGroupVersion, apiextensionsv1beta1.SchemeGroupVersion},
		apiextensionsv1.AddToScheme, apiextensionsv1beta1.AddToScheme,
	)
	if err != nil {
		return nil, fmt.Errorf("create conversion webhook clients: %w", err)
	}
	resolver := webhookclient.NewResolver(services)
	clients.SetAuthenticationInfoResolver(resolver)
	clients.SetServiceResolver(resolver)
	return &Webhooks{clients}, nil
}

// Converter implements customresource.Converter.
func (w *Webhooks) Converter(def *apiextensionsv1.CustomResourceDefinition) customresource.Convert {
	c := &converter{def: def, seats: make(chan struct{}, maxConcurrentCalls), client: sync.OnceValues(func() (*rest.RESTClient, error) {
		hook := def.Spec.Conversion.Webhook.ClientConfig
		config := webhook.ClientConfig{Name: def.Name, URL: ptr.Deref(hook.URL, "")}
		if len(bytes.TrimSpace(hook.CABundle)) > 0 { // Many manifests have a newline as a placeholder.
			config.CABundle = hook.CABundle
		}
		if s := hook.Service; s != nil {
			config.Service = &webhook.ClientConfigService{Namespace: s.Namespace, Name: s.Name, Port: ptr.Deref(s.Port, 443), Path: ptr.Deref(s.Path, "")}
		}
		return w.clients.HookClient(config)
	})}
	return c.convert
}

// converter calls one webhook.
type converter struct {
	def     *apiextensionsv1.CustomResourceDefinition
	client  func() (*rest.RESTClient, error)
	waiting webhookclient.Waiters
	seats   chan struct{}
}

func (c *converter) convert(ctx context.Context, list *unstructured.UnstructuredList, to schema.GroupVersion) (*unstructured.UnstructuredList, error) {
	leave, err := c.waiting.Join(ctx, "the conversion webhook of "+c.def.Name)
	if err != nil {
		return nil, err
	}
	defer leave()
	select {
	case c.seats <- struct{}{}:
		defer func() { <-c.seats }()
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the conversion webhook, which is busy: %w", context.Cause(ctx))
	}
	out := list.DeepCopy()
	b, err := newBatch(c.def, out.Items, to)
	if err != nil {
		return nil, err
	}
	if len(b.pending) == 0 {
		return out, nil
	}
	client, err := c.client()
	if err != nil {
		return nil, fmt.Errorf("reach the conversion webhook: %w", err)
	}
	converted, err := c.call(ctx, client, b)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("wait for the conversion webhook: %w", context.Cause(ctx))
	case err != nil:
		return nil, b.errorf("failed: %v", err)
	}
	if err := b.replace(converted); err != nil {
		return nil, err
	}
	return out, nil
}

// call sends a ConversionReview in the first of the webhook's versions that is known.
func (c *converter) call(ctx context.Context, client *rest.RESTClient, b batch) ([]runtime.RawExtension, error) {
	request := &apiextensionsv1.ConversionRequest{UID: uuid.NewUUID(), DesiredAPIVersion: b.to.String()}
	for _, obj := range b.pending {
		request.Objects = append(request.Objects, runtime.RawExtension{Object: obj})
	}
	post := client.Post().Timeout(timeout).MaxRetries(0)
	for _, version := range c.def.Spec.Conversion.Webhook.ConversionReviewVersions {
		switch version {
		case "v1":
			return reviewV1(ctx, post, request)
		case "v1beta1":
			return reviewV1beta1(ctx, post, (*apiextensionsv1beta1.ConversionRequest)(request))
		}
	}
	return nil, errors.New("no supported conversion review versions")
}

// reviewV1 sends an empty response along with the request, as Kubernetes does. A webhook may fill it in.
func reviewV1(ctx context.Context, post *rest.Request, request *apiextensionsv1.ConversionRequest) ([]runtime.RawExtension, error) {
	var got apiextensionsv1.ConversionReview
	err := post.Body(&apiextensionsv1.ConversionReview{Request: request, Response: &apiextensionsv1.ConversionResponse{}}).Do(ctx).Into(&got)
	switch kind := apiextensionsv1.SchemeGroupVersion.WithKind("ConversionReview"); {
	case err != nil:
		return nil, err
	case got.GroupVersionKind() != kind:
		return nil, fmt.Errorf("expected webhook response of %v, got %v", kind, got.GroupVersionKind())
	case got.Response != nil && got.Response.UID != request.UID:
		return nil, fmt.Errorf("expected response.uid=%q, got %q", request.UID, got.Response.UID)
	}
	return objectsOf(got.Response)
}

// reviewV1beta1 is like reviewV1, but the response needs neither a kind nor a UID.
func reviewV1beta1(ctx context.Context, post *rest.Request, request *apiextensionsv1beta1.ConversionRequest) ([]runtime.RawExtension, error) {
	var got apiextensionsv1beta1.ConversionReview
	err := post.Body(&apiextensionsv1beta1.ConversionReview{Request: request, Response: &apiextensionsv1beta1.ConversionResponse{}}).Do(ctx).Into(&got)
	if err != nil {
		return nil, err
	}
	return objectsOf((*apiextensionsv1.ConversionResponse)(got.Response))
}

func objectsOf(response *apiextensionsv1.ConversionResponse) ([]runtime.RawExtension, error) {
	if response == nil {
		return nil, errors.New("no response provided")
	}
	if result := response.Result; result.Status != metav1.StatusSuccess {
		return nil, errors.New(cmp.Or(result.Message, "response.result.status was '"+result.Status+"', not 'Success'"))
	}
	return response.ConvertedObjects, nil
}
