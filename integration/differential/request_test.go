//go:build long

package differential_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/internal/testing/poll"
)

// manager is the field manager of requests that name none. Other managers' names begin with it.
const manager = "differential"

// verbHeaders has the verbs that are an HTTP method with a header.
var verbHeaders = map[string]struct{ method, header, value string }{
	"MERGE":     {http.MethodPatch, "Content-Type", "application/merge-patch+json"},
	"STRATEGIC": {http.MethodPatch, "Content-Type", "application/strategic-merge-patch+json"},
	"JSONPATCH": {http.MethodPatch, "Content-Type", "application/json-patch+json"},
	"APPLY":     {http.MethodPatch, "Content-Type", "application/apply-patch+yaml"},
	"POST-YAML": {http.MethodPost, "Content-Type", "application/yaml"},
	"POST-TEXT": {http.MethodPost, "Content-Type", "text/plain"},
	"TABLE":     {http.MethodGet, "Accept", "application/json;as=Table;v=v1;g=meta.k8s.io"},
	"METADATA":  {http.MethodGet, "Accept", "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io"},
	"HTML":      {http.MethodGet, "Accept", "text/html"},
	"GET-AS":    {http.MethodGet, "Impersonate-User", "system:serviceaccount:seeds:default"},

	"METADATA-LIST": {http.MethodGet, "Accept", "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"},
	"DISCOVERY":     {http.MethodGet, "Accept", "application/json;as=APIGroupDiscoveryList;v=v2;g=apidiscovery.k8s.io"},
	"PROTOBUF":      {http.MethodGet, "Accept", runtime.ContentTypeProtobuf},
	"YAML":          {http.MethodGet, "Accept", "application/yaml"},
	"CHARSET":       {http.MethodGet, "Accept", "application/json; charset=utf-8"},
	"STREAM":        {http.MethodGet, "Accept", "application/json;stream=watch"},
}

// object is a JSON object.
type object = map[string]any

type request struct {
	verb, path string
	body       any // A string is sent as it is, anything else as JSON.
}

type response struct {
	code     int // It is 0 if the server closed the connection.
	body     any // It is JSON, the list of a watch's events, or text.
	warnings []string
	headers  object
	reviews  object // what the webhooks received, by phase
}

func (r response) ok() bool { return r.code >= 200 && r.code < 300 }

func (r response) String() string {
	if r.ok() {
		return fmt.Sprint(r.code)
	}
	return fmt.Sprintf("%d %s: %s", r.code, text(r.body, "reason"), cmp.Or(text(r.body, "message"), text(r.body)))
}

type cluster struct {
	host    string
	client  *http.Client
	renewed time.Time // when the simulated nodes last renewed their Leases
	webhook webhook
}

func (c *cluster) get(path string) response { return c.do(request{verb: http.MethodGet, path: path}) }

func (c *cluster) do(r request) response {
	body, raw := r.body.(string)
	if !raw && r.body != nil {
		body = encode(r.body)
	}
	ctx, cancel := context.WithTimeout(context.Background(), poll.Limit)
	defer cancel()
	verb := verbHeaders[r.verb]
	req, err := http.NewRequestWithContext(ctx, cmp.Or(verb.method, r.verb), c.host+r.path, strings.NewReader(body))
	if err != nil {
		panic(err) // A script has an invalid line.
	}
	req.Header = http.Header{"Accept": {"application/json"}, "Content-Type": {"application/json"}, "User-Agent": {manager}}
	if verb.header != "" {
		req.Header.Set(verb.header, verb.value)
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return response{body: err.Error()}
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{
		code: resp.StatusCode, body: decodeBody(resp, data), headers: headersOf(resp.Header), reviews: c.webhook.take(),
		warnings: slices.Sorted(slices.Values(resp.Header.Values("Warning"))),
	}
}

func decodeBody(resp *http.Response, data []byte) any {
	switch resp.Header.Get("Content-Type") {
	case runtime.ContentTypeProtobuf:
		return decodeProtobuf(data)
	case runtime.ContentTypeProtobuf + ";stream=watch":
		return decodeFrames(data)
	}
	if resp.StatusCode == http.StatusOK && resp.Request.URL.Query().Has("watch") {
		data = fmt.Appendf(nil, "[%s]", bytes.ReplaceAll(bytes.TrimSpace(data), []byte("\n"), []byte(",")))
	}
	var body any
	if json.Unmarshal(data, &body) != nil {
		return string(data)
	}
	return body
}

func encode(v any) string {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // All values come from JSON.
	}
	return string(data)
}

// at returns the value below nested objects, or nil.
func at(v any, keys ...string) any {
	for _, key := range keys {
		o, _ := v.(object)
		v = o[key]
	}
	return v
}

func text(v any, keys ...string) string {
	s, _ := at(v, keys...).(string)
	return s
}

func list(v any, keys ...string) []any {
	l, _ := at(v, keys...).([]any)
	return l
}

func members(v any, keys ...string) object {
	o, _ := at(v, keys...).(object)
	return o
}
