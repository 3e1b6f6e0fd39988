package rest_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// joined joins n copies of format with commas. # stands for the copy's index.
func joined(format string, n int) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(format, "#", fmt.Sprint(i))
	}
	return strings.Join(items, ",")
}

func podProtobuf(t *testing.T, pod *corev1.Pod) string {
	t.Helper()
	raw, err := pod.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return inProtobuf(t, "v1", "Pod", raw)
}

// Requests within the size limit that would take seconds or gigabytes get a short rejection.
func TestExpensiveRequests(t *testing.T) {
	const (
		pods, things     = "/api/v1/namespaces/default/pods", "/apis/example.com/v1/namespaces/default/things"
		yaml, apply      = "application/yaml", "application/apply-patch+yaml"
		merge, strategic = "application/merge-patch+json", "application/strategic-merge-patch+json"
		protobuf         = "application/vnd.kubernetes.protobuf"
	)
	d := open(t)
	pod := func(containers string) string {
		return `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p"},"spec":{"containers":[` + containers + `]}}`
	}
	for path, body := range map[string]string{
		pods: pod(`{"name":"c","image":"i","env":[{"name":"A","value":"1e-999999999"}]}`),
		"/apis/apiextensions.k8s.io/v1/customresourcedefinitions": `{"metadata":{"name":"things.example.com"},"spec":{"group":"example.com","scope":"Namespaced",
			"names":{"plural":"things","kind":"Thing"},"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":
			{"type":"object","properties":{"list":{"type":"array","items":{"type":"string"}}}}}}]}}`,
	} {
		if response, got := d.call(t, "POST", path, body); response.StatusCode != http.StatusCreated {
			t.Fatal(got)
		}
	}
	aliases := "a: &a " + strings.Repeat("x", 100_000) + "\nb: [" + joined("*a", 60) + "]"
	tiny := `{"name":"c","resources":{"limits":{"cpu":"1e-999999999"}}}`
	quantity := &corev1.Pod{Spec: corev1.PodSpec{Overhead: corev1.ResourceList{"cpu": resource.MustParse("123456789012")}}}
	for _, test := range []struct {
		name, method, path, media, body string
		code                            int
		want                            string
	}{
		{"aliases", "POST", pods, yaml, aliases, 400, "excessive aliasing"},
		{"applied aliases", "PATCH", pods + "/p?fieldManager=m", apply, aliases, 400, "excessive aliasing"},
		{"many errors", "POST", pods, "", pod(joined("{}", 5000)), 422, "more errors"},
		{"many items", "POST", pods, "", pod(joined("{}", 60_000)), 413, "list items"},
		{"many items in protobuf", "POST", pods, protobuf, podProtobuf(t, &corev1.Pod{Spec: corev1.PodSpec{Tolerations: make([]corev1.Toleration, 60_000)}}), 413, "list items"},
		{"many merged items", "PATCH", pods + "/p", merge, pod(joined("{}", 60_000)), 413, "list items"},
		{"many applied items", "PATCH", pods + "/p?fieldManager=m", apply, pod(joined("{}", 60_000)), 413, "list items"},
		{"many added items", "PATCH", pods + "/p", "application/json-patch+json", `[{"op":"add","path":"/spec/containers","value":[` + joined("{}", 60_000) + `]}]`, 413, "list items"},
		{"many custom items", "POST", things, "", `{"metadata":{"name":"t"},"list":[` + joined("0", 110_000) + `]}`, 413, "list items"},
		{"many keys", "POST", things, "", `{"metadata":{"name":"t"},"map":{` + joined(`"#":0`, 60_000) + `}}`, 413, "keys"},
		{"a long strategic merge", "PATCH", pods + "/p", strategic, pod(`{"name":"c","env":[` + joined(`{"name":"E#"}`, 4000) + `]}`), 413, "lists of up to"},
		{"one container many times", "PATCH", pods + "/p", strategic, pod(joined(`{"name":"c","env":[`+joined(`{"name":"E#"}`, 100)+`]}`, 25)), 413, "lists of up to"},
		{"many insertions", "PATCH", pods + "/p", "application/json-patch+json",
			`[{"op":"add","path":"/a","value":[` + joined("0", 40_000) + `]},` + joined(`{"op":"add","path":"/a/0","value":0}`, 9000) + "]", 413, "insertions"},
		{"a small deep object", "POST", things, "", `{"metadata":{"name":"t"},"deep":` + strings.Repeat("[", 300) + strings.Repeat("]", 300) + "}", 413, "256 levels"},
		{"a long order", "PATCH", pods + "/p", strategic, `{"spec":{"$setElementOrder/containers":[` + joined(`{"name":"c#"}`, 4000) + `]}}`, 413, "lists of up to"},
		{"deep nesting", "PATCH", pods + "/p", merge, strings.Repeat(`{"a":`, 2000) + `"` + strings.Repeat("x", 100_000) + `"` + strings.Repeat("}", 2000), 413, "nested too deeply"},
		{"deep moves", "PATCH", pods + "/p", "application/json-patch+json", "[" + joined(`{"op":"move","from":"/a","path":"/b/0/0/0/0"}`, 5000) + "]", 413, "nested too deeply"},
		{"a tiny quantity", "POST", pods, "", pod(tiny), 400, "out of range"},
		{"a tiny escaped quantity", "PATCH", pods + "/p", strategic, pod(strings.Replace(tiny, "1e", `1\u0065`, 1)), 400, "out of range"},
		{"a tiny quantity in protobuf", "POST", pods, protobuf, strings.Replace(podProtobuf(t, quantity), "123456789012", "1e-999999999", 1), 400, "out of range"},
		{"many schema errors", "POST", things, "", `{"metadata":{"name":"t"},"list":[` + joined("0", 5000) + `]}`, 422, "and 901 more errors"},
	} {
		response, got := d.call(t, test.method, test.path, test.body, "Content-Type: "+test.media)
		if response.StatusCode != test.code || !strings.Contains(got, test.want) || len(got) > 64<<10 {
			t.Errorf("%s: %d with %d bytes, want %d with %q: %.300s", test.name, response.StatusCode, len(got), test.code, test.want, got)
		}
	}
	if response, got := d.call(t, "POST", pods, aliases, "Content-Type: "+yaml, "X-User: eve"); response.StatusCode != http.StatusForbidden {
		t.Errorf("a body was decoded before authorization: %s", got)
	}
}

func TestJSONEscapes(t *testing.T) {
	d := open(t)
	const body = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"x":"a\/b \ud83d\ude80"}}`
	for _, request := range [][3]string{
		{"PATCH", "/a?fieldManager=m&fieldValidation=Strict&dryRun=All", "application/apply-patch+yaml"}, {"POST", "?dryRun=All", "application/yaml"},
	} {
		if _, got := d.call(t, request[0], "/api/v1/namespaces/default/configmaps"+request[1], body, "Content-Type: "+request[2]); !strings.Contains(got, `"x":"a/b 🚀"`) {
			t.Errorf("%s: %s", request[2], got)
		}
	}
}

// Warnings are truncated only when they exceed 4,096 characters in total.
func TestWarningLimits(t *testing.T) {
	d := open(t)
	for _, test := range []struct{ sent, count, length int }{{5, 5, 417}, {10, 10, 256}, {100, 16, 256}} {
		fields := joined(`"`+strings.Repeat("x", 400)+`#":0`, test.sent)
		response, _ := d.call(t, "POST", "/api/v1/namespaces/default/configmaps?dryRun=All", `{"metadata":{"name":"a"},`+fields+`}`)
		got, _ := utilnet.ParseWarningHeaders(response.Header["Warning"])
		if len(got) != test.count || len(got[0].Text) != test.length {
			t.Errorf("%d warnings: got %v, want %d of %d characters", test.sent, got, test.count, test.length)
		}
	}
}
