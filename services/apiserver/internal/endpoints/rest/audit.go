package rest

import (
	"bytes"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// auditor writes requests and their responses to the audit log.
type auditor struct {
	log   *audit.Log             // nil records nothing
	kinds func() *registry.Table // to decode protobuf bodies
}

// record collects a request and its response for the audit log.
type record struct {
	entry       *audit.Entry
	code        int            // 0 until the response starts
	status      *metav1.Status // of a failure
	longRunning bool           // the ResponseStarted stage is recorded too

	request, response *bytes.Buffer // nil if not logged
}

// recordCode records the response's status code.
func (c *record) recordCode(code int) {
	if c == nil || c.code != 0 {
		return
	}
	c.code = code
	if c.longRunning {
		c.entry.Started(code)
	}
}

// recordBody records a part of the response body.
func (c *record) recordBody(p []byte) {
	if c == nil {
		return
	}
	c.recordCode(http.StatusOK)
	switch {
	case c.response == nil || c.longRunning:
	case c.response.Len()+len(p) > maxRecordedResponse:
		c.response = nil
	default:
		c.response.Write(p)
	}
}

// maxRecordedResponse bounds the body of a response in the audit log, which is in memory at once. A record omits a larger body.
const maxRecordedResponse = 16 << 20

// annotate adds an annotation to the request's record.
func (t *responseWriter) annotate(key, value string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.abandoned {
		t.record.entry.Annotate(key, value)
	}
}

// begin starts the request's record in the audit log, if the policy asks for one.
func (a auditor) begin(w *responseWriter, r *http.Request, user access.User) {
	if a.log == nil {
		return
	}
	call := audit.Call{ID: w.Header().Get(auditIDHeader), URI: r.URL.RequestURI(), UserAgent: r.UserAgent(), SourceIPs: audit.SourceIPs(r.Header.Get("X-Forwarded-For"), r.RemoteAddr),
		Request: pathRequest(r)}
	if route, ok := parseRoute(r.URL.Path); ok && route.resource != "" {
		call.Request, call.Version = requestOf(r, route), route.gv.Version
	}
	call.User = user
	entry := a.log.Begin(call)
	if entry == nil {
		return
	}
	w.record = &record{entry: entry, longRunning: call.Verb == "watch" || streamFuncs[call.Subresource] != nil}
	// Every level records the name of a created object, which only the body has.
	if (entry.WantsRequest() || (call.Verb == "create" && call.Name == "")) && r.Body != nil {
		w.record.request = new(bytes.Buffer)
		r.Body = copied{r.Body, w.record.request}
	}
	if entry.WantsResponse() {
		w.record.response = new(bytes.Buffer)
		r.Header.Del("Accept-Encoding") // The audit log needs the uncompressed body.
	}
}

// copied is a body that keeps a copy of what is read.
type copied struct {
	io.ReadCloser
	into *bytes.Buffer
}

func (c copied) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	if room := bodyLimit - c.into.Len(); room > 0 {
		c.into.Write(p[:min(n, room)])
	}
	return n, err
}

// complete adds the outcome to the request's audit record.
func (a auditor) complete(w *responseWriter, r *http.Request) {
	c := w.record
	if c == nil {
		return
	}
	if c.code == 0 {
		c.recordCode(http.StatusOK)
	}
	if c.request != nil {
		c.entry.Request(a.asJSON(r.Header.Get("Content-Type"), c.request.Bytes()))
	}
	var response []byte
	if c.response != nil && !c.longRunning {
		response = a.asJSON(w.Header().Get("Content-Type"), c.response.Bytes())
	}
	c.entry.Completed(c.code, c.status, response)
}

// asJSON converts a body to JSON. It returns nil for an unknown type.
func (a auditor) asJSON(contentType string, body []byte) []byte {
	media, _, _ := mime.ParseMediaType(contentType)
	switch {
	case len(body) == 0:
		return nil
	case media == typeYAML || strings.HasSuffix(media, "+yaml"):
		body, _ = codec.ToJSON(body)
		return body
	case media == typeProtobuf:
		return a.protobufAsJSON(body)
	}
	return body
}

func (a auditor) protobufAsJSON(body []byte) []byte {
	raw, ok := bytes.CutPrefix(body, []byte("k8s\x00"))
	var unknown runtime.Unknown
	if !ok || unknown.Unmarshal(raw) != nil {
		return nil
	}
	gvk := schema.FromAPIVersionAndKind(unknown.APIVersion, unknown.Kind)
	obj := a.newOf(gvk)
	message, ok := obj.(interface{ Unmarshal([]byte) error })
	if !ok || codec.CheckProtobuf(unknown.Raw, obj) != nil || message.Unmarshal(unknown.Raw) != nil {
		return nil
	}
	obj.GetObjectKind().SetGroupVersionKind(gvk)
	out, err := json.Marshal(obj)
	if err != nil {
		return nil
	}
	return out
}

// newOf returns an empty object of a kind or list, or nil if the kind is not served.
func (a auditor) newOf(gvk schema.GroupVersionKind) runtime.Object {
	if k, ok := a.kinds().ByKind(gvk); ok {
		return k.New()
	}
	item, isList := strings.CutSuffix(gvk.Kind, "List")
	if k, ok := a.kinds().ByKind(gvk.GroupVersion().WithKind(item)); isList && ok && k.NewList != nil {
		return k.NewList()
	}
	switch gvk.Kind {
	case "Status":
		return &metav1.Status{}
	case "DeleteOptions":
		return &metav1.DeleteOptions{}
	}
	return nil
}
