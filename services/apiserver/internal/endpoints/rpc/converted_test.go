package rpc_test

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	sdkexchange "github.com/musterhq/muster/sdk/exchange"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

const books = `{metadata: {name: books.example.com}, spec: {group: example.com, scope: Namespaced, names: {plural: books, kind: Book},
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {service: {namespace: default, name: converter}}}}, versions: [
  {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}},
  {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object}}}]}}`

// A webhook that takes its time to convert an object holds up no other call of the stream.
func TestExchangeWaitsForNoWebhook(t *testing.T) {
	release := make(chan struct{})
	service, _ := objectstest.NewConverted(t, objectstest.NewReplica(), func(*apiextensionsv1.CustomResourceDefinition) customresource.Convert {
		return func(_ context.Context, list *unstructured.UnstructuredList, to schema.GroupVersion) (*unstructured.UnstructuredList, error) {
			<-release
			list.Items[0].SetAPIVersion(to.String())
			return list, nil
		}
	})
	for _, made := range []struct{ kind, text string }{
		{"customresourcedefinitions.apiextensions.k8s.io", books}, {"books.example.com", `{metadata: {name: a, namespace: default}}`},
	} {
		k, _ := service.Kinds().ByStoreResource(made.kind)
		obj := k.New()
		if _, err := codec.DecodeYAML([]byte(made.text), obj, k.GVK, codec.Strict); err != nil {
			t.Fatal(err)
		}
		if _, err := service.Create(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: k}, obj, false); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	stream, err := connect(t, listen(t, service)).Exchange(ctx, grpc.ForceCodecV2(sdkexchange.Codec()))
	if err != nil {
		t.Fatal(err)
	}
	book := getting("a", "")
	book.GetGet().Key.Type = "custom.example.com.v2.Book"
	other := getting("none", "")
	other.Id = 1
	if err := stream.Send(&apiv1.ExchangeRequest{Calls: []*apiv1.Call{book, other}}); err != nil {
		t.Fatal(err)
	}
	for want := range 2 {
		response, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if a := response.GetAnswers(); len(a) != 1 || a[0].GetId() != uint64(1-want) || (want == 1 && a[0].GetObject().GetTypeUrl() != prefix+book.GetGet().GetKey().GetType()) {
			t.Fatalf("answer %d: %v", want, a)
		}
		if want == 0 {
			close(release)
		}
	}
}
