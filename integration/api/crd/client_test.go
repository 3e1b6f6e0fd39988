// Package crd_test checks that CRDs and custom resources behave as in Kubernetes, including when a CRD
// changes under load.
package crd_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/integration/framework/loopback"
	"github.com/musterhq/muster/internal/security/pki"
)

type (
	props   = apiextensionsv1.JSONSchemaProps
	content = map[string]any
)

// client asks a server as curl would.
type client struct {
	http *http.Client
	host string
}

func newClient(t *testing.T) *client {
	t.Helper()
	config := loopback.Start(t).Config(pki.AdminIdentity())
	web, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(web.CloseIdleConnections)
	return &client{web, config.Host}
}

// answer is what came back.
type answer struct {
	code int
	body []byte
}

func (c *client) do(method, path string, body []byte) answer {
	request, err := http.NewRequest(method, c.host+path, bytes.NewReader(body))
	if err != nil {
		panic(err)
	}
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/apply-patch+yaml")
	}
	response, err := c.http.Do(request)
	if err != nil {
		panic(err)
	}
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		panic(err)
	}
	return answer{response.StatusCode, data}
}

func encode(value any) []byte {
	out, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return out
}

const definitionsPath = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

// definition has a version v1, which is stored, with the schema.
func definition(schema *props) *apiextensionsv1.CustomResourceDefinition {
	return &apiextensionsv1.CustomResourceDefinition{
		APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition",
		Name: "things.example.com",
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: "example.com", Scope: apiextensionsv1.ClusterScoped,
			Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "things", Kind: "Thing"},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
				Name: "v1", Served: true, Storage: true, Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: schema},
			}},
		},
	}
}
