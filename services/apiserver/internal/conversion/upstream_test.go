package conversion_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	upstream "k8s.io/apiextensions-apiserver/pkg/apiserver/conversion"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/conversion"
)

var (
	v2         = schema.GroupVersion{Group: "example.com", Version: "v2"}
	requestUID = regexp.MustCompile(`[0-9a-f-]{36}`)
	// respond turns a ConversionReview's request into a correct response.
	respond = strings.NewReplacer(`"request":{`, `"response":{"result":{"status":"Success"},`, `"response"`, `"unused"`,
		`"objects"`, `"convertedObjects"`, "example.com/v1", "example.com/v2")
)

// edits are replacements in a correct response.
var edits = map[string][]string{
	"correct":             nil,
	"not JSON":            {`{"kind"`, `{{`},
	"no review kind":      {`"kind":"ConversionReview",`, ``, `"apiVersion":"apiext`, `"other":"`},
	"no response":         {`"response"`, `"other"`},
	"no review UID":       {`"Success"},"uid"`, `"Success"},"other"`},
	"failure":             {`"Success"`, `"Failure"`},
	"failure with reason": {`"Success"`, `"Failure","message":"no"`},
	"no objects":          {`"convertedObjects"`, `"other"`},
	"extra object":        {`"convertedObjects":[`, `"convertedObjects":[{},`},
	"null object":         {`"convertedObjects":[`, `"convertedObjects":[null],"other":[`},
	"no kind":             {`"kind":"Book",`, ``},
	"version":             {`com/v2`, `com/v1`},
	"kind":                {`Book`, `Film`},
	"name":                {`book-`, `film-`},
	"last name":           {`book-2`, `film`},
	"namespace":           {`library`, `other`},
	"UID":                 {`isbn`, `other`},
	"no metadata":         {`"metadata"`, `"other"`},
	"other metadata":      {`"generation":1`, `"generation":2,"finalizers":["a"]`},
	"spec":                {`"pages":7`, `"sheets":9007199254740993`},
	"label":               {`"red"`, `"blue"`},
	"invalid label":       {`"red"`, `"in valid"`},
	"numeric label":       {`"red"`, `1`},
	"null labels":         {`{"color":"red"}`, `null`},
	"list of labels":      {`{"color":"red"}`, `[]`},
	"annotation":          {`"invalid key"`, `"valid"`},
	"invalid annotation":  {`"invalid key"`, `"still invalid"`},
	"no annotations":      {`"annotations"`, `"other"`},
}

func books(versions string) *unstructured.UnstructuredList {
	list := new(unstructured.UnstructuredList)
	list.SetGroupVersionKind(v2.WithKind("BookList"))
	for i, version := range strings.Fields(versions) {
		book := map[string]any{"apiVersion": "example.com/v1", "kind": "Book"}
		if version != "empty" {
			book["apiVersion"], book["pages"], book["metadata"] = "example.com/"+version, int64(7), map[string]any{
				"name": fmt.Sprint("book-", i), "namespace": "library", "uid": "isbn", "generation": int64(1),
				"labels": map[string]any{"color": "red"}, "annotations": map[string]any{"invalid key": "a"},
			}
		}
		list.Items = append(list.Items, unstructured.Unstructured{Object: book})
	}
	return list
}

func bookCRD(url, review string) *apiextensionsv1.CustomResourceDefinition {
	return &apiextensionsv1.CustomResourceDefinition{Spec: apiextensionsv1.CustomResourceDefinitionSpec{
		Group:    "example.com",
		Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1"}, {Name: "v2"}},
		Conversion: &apiextensionsv1.CustomResourceConversion{Strategy: apiextensionsv1.WebhookConverter, Webhook: &apiextensionsv1.WebhookConversion{
			ConversionReviewVersions: []string{"v9", review, "v1"}, ClientConfig: &apiextensionsv1.WebhookClientConfig{URL: &url, CABundle: []byte("\n")},
		}},
	}}
}

func convertWithMuster(t *testing.T, def *apiextensionsv1.CustomResourceDefinition, list *unstructured.UnstructuredList) ([]unstructured.Unstructured, error) {
	webhooks, err := conversion.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	before := list.DeepCopy()
	out, err := webhooks.Converter(def)(t.Context(), list, v2)
	if diff := cmp.Diff(before, list); diff != "" {
		t.Errorf("the input was modified:\n%s", diff)
	}
	if err != nil {
		return nil, err
	}
	return out.Items, nil
}

func convertWithKubernetes(t *testing.T, def *apiextensionsv1.CustomResourceDefinition, list *unstructured.UnstructuredList) ([]unstructured.Unstructured, error) {
	factory, err := upstream.NewCRConverterFactory(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	converter, _, err := factory.NewConverter(def)
	if err != nil {
		t.Fatal(err)
	}
	if len(list.Items) == 1 {
		out, err := converter.ConvertToVersion(&list.Items[0], v2)
		if err != nil {
			return nil, err
		}
		return []unstructured.Unstructured{*out.(*unstructured.Unstructured)}, nil
	}
	out, err := converter.ConvertToVersion(list, v2)
	if err != nil {
		return nil, err
	}
	return out.(*unstructured.UnstructuredList).Items, nil
}

func TestConversionAgreesWithKubernetes(t *testing.T) {
	requests := make(chan string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Header.Del("User-Agent") // It names kube-apiserver.
		requests <- requestUID.ReplaceAllString(fmt.Sprint(r.Method, r.URL, r.Header, string(body)), "")
		w.Header().Set("Content-Type", "application/json")
		_, _ = strings.NewReplacer(edits[r.URL.Path[1:]]...).WriteString(w, respond.Replace(string(body)))
	}))
	defer server.Close()
	message := func(err error) string { return requestUID.ReplaceAllString(fmt.Sprint(err), "") }
	for name := range edits {
		for _, review := range []string{"v1", "v1beta1"} {
			for _, versions := range []string{"v1", "v2", "v0", "empty", "v1 v2 v1", "v2 v2", "v1 v0"} {
				t.Run(name+"/"+review+"/"+versions, func(t *testing.T) {
					def := bookCRD(server.URL+"/"+name, review)
					got, err := convertWithMuster(t, def, books(versions))
					want, wantErr := convertWithKubernetes(t, def, books(versions))
					// Kubernetes does not mention the webhook if a single object cannot be decoded.
					if diff := cmp.Diff(want, got); diff != "" || !strings.HasSuffix(message(err), message(wantErr)) {
						t.Errorf("got error %v, want %v\n%s", err, wantErr, diff)
					}
					if name == "correct" && (err != nil) != strings.Contains(versions, "v0") {
						t.Errorf("got error %v", err)
					}
					switch len(requests) {
					case 1:
						t.Errorf("only one converter sent %s", <-requests)
					case 2:
						if got, want := <-requests, <-requests; got != want {
							t.Errorf("sent %s, want %s", got, want)
						}
					}
				})
			}
		}
	}
}

func TestHTTPErrorIsNeitherRetriedNorForwarded(t *testing.T) {
	calls := make(chan struct{}, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		calls <- struct{}{}
		w.Header().Set("Retry-After", "0")
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer server.Close()
	_, err := convertWithMuster(t, bookCRD(server.URL, "v1"), books("v1"))
	if err == nil || apierrors.IsTooManyRequests(err) || len(calls) != 1 {
		t.Errorf("got %#v after %d calls", err, len(calls))
	}
}
