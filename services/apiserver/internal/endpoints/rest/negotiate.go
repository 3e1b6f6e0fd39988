package rest

import (
	"cmp"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/munnerz/goautoneg"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// Media types.
const (
	typeJSON     = "application/json"
	typeYAML     = "application/yaml"
	typeProtobuf = "application/vnd.kubernetes.protobuf"
)

// The values of the "as" parameter in an Accept header.
const (
	asWhole   = ""
	asTable   = "Table"
	asPartial = "PartialObjectMetadata"
	asList    = "PartialObjectMetadataList"
)

// form is the negotiated format of a response.
type form struct {
	media string
	as    string
	// version is the meta.k8s.io version for as: v1 or v1beta1.
	version string
	// include says which part of its object a table's row has.
	include metav1.IncludeObjectPolicy
	pretty  bool
}

// gvk returns a kind in the negotiated meta.k8s.io version.
func (f form) gvk(kind string) schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: metav1.GroupName, Version: f.version, Kind: kind}
}

// parseAccept returns the accepted types in order of preference. It uses the same library as Kubernetes,
// which accepts much that RFC 9110 does not.
func parseAccept(header string) []goautoneg.Accept {
	if header == "" {
		return []goautoneg.Accept{{Type: "*", SubType: "*"}}
	}
	return goautoneg.ParseAccept(header)
}

func mediaOf(c goautoneg.Accept) string { return c.Type + "/" + c.SubType }

// negotiate chooses the format of a response that holds objects.
func negotiate(r *http.Request, watching bool) (form, error) {
	return choose(r, watching, true)
}

// negotiateWhole is negotiate for objects that have no table and no metadata.
func negotiateWhole(r *http.Request) (form, error) { return choose(r, false, false) }

func choose(r *http.Request, watching, transformed bool) (form, error) {
	f := form{pretty: wantsPretty(r)}
	for _, c := range parseAccept(r.Header.Get("Accept")) {
		media, ok := canonicalMedia(mediaOf(c))
		if !ok || (watching && media == typeYAML) {
			continue
		}
		switch as := c.Params["as"]; as {
		case asWhole:
		case asTable, asPartial, asList:
			if c.Params["g"] != metav1.GroupName || (c.Params["v"] != "v1" && c.Params["v"] != "v1beta1") {
				continue
			}
			if !transformed || (as == asTable && media == typeProtobuf) {
				continue // Tables have no protobuf form.
			}
			f.as = as
		default:
			continue
		}
		if pretty, ok := c.Params["pretty"]; ok {
			f.pretty = pretty == "1"
		}
		f.media, f.version = media, c.Params["v"]
		return f, f.tabulate(r)
	}
	return f, notAcceptable("only the following media types are accepted: " + strings.Join([]string{typeJSON, typeYAML, typeProtobuf}, ", "))
}

// tabulate reads the table options, if the client requested a Table.
func (f *form) tabulate(r *http.Request) error {
	if f.as != asTable {
		return nil
	}
	o := metav1.TableOptions{IncludeObject: metav1.IncludeObjectPolicy(parameter(r, "includeObject"))}
	if errs := validation.ValidateTableOptions(&o); len(errs) > 0 {
		return invalidOptions("TableOptions", errs)
	}
	f.include = cmp.Or(o.IncludeObject, metav1.IncludeMetadata)
	return nil
}

// objectForm returns the format of a response with one object. Writes call it first, so that nothing is
// changed if the requested format is unavailable.
func objectForm(r *http.Request, t objects.Target) (form, error) {
	f, err := negotiate(r, false)
	if !slices.Contains(t.Kind.Verbs, "get") { // A review has no metadata or table form.
		f, err = negotiateWhole(r)
	}
	switch {
	case err != nil:
		return f, err
	case f.as == asList:
		_, gvk := newObject(t)
		return f, mismatch(f.as, "not a list", gvk)
	case f.as == asTable && t.Subresource != "" && len(columnsOf(t)) == 0:
		f.as = asWhole
	}
	return f, nil
}

// pageForm returns the format of a list response.
func pageForm(r *http.Request, t objects.Target) (form, error) {
	f, err := negotiate(r, false)
	if err == nil && f.as == asPartial {
		err = mismatch(f.as, "a list", t.Kind.ListGVK())
	}
	return f, err
}

// wantsPretty reports whether to indent the response: if the request asks for it, or comes from a browser,
// curl or Wget.
func wantsPretty(r *http.Request) bool {
	if text := parameter(r, "pretty"); text != "" {
		pretty, _ := strconv.ParseBool(text)
		return pretty
	}
	agent := r.UserAgent()
	return strings.HasPrefix(agent, "curl") || strings.HasPrefix(agent, "Wget") || strings.HasPrefix(agent, "Mozilla/5.0")
}

func canonicalMedia(media string) (string, bool) {
	switch media {
	case "*/*", "application/*", typeJSON:
		return typeJSON, true
	case typeYAML, "application/x-yaml", "text/yaml":
		return typeYAML, true
	case typeProtobuf:
		return typeProtobuf, true
	}
	return "", false
}

// requireJSON removes protobuf from the accepted types for custom resources, which have no protobuf message.
// Requests for only their metadata may still use protobuf.
func requireJSON(r *http.Request, t objects.Target) error {
	if sub, ok := t.Kind.Subresource(t.Subresource); t.Kind.Schema == nil || (ok && sub.NewObject != nil) {
		return nil
	}
	if media, err := bodyMedia(r); err == nil && media == typeProtobuf && (r.Method == http.MethodPost || r.Method == http.MethodPut) {
		return unsupportedMedia()
	}
	header := r.Header.Get("Accept")
	if !strings.Contains(header, typeProtobuf) {
		return nil
	}
	others := slices.DeleteFunc(strings.Split(header, ","), func(part string) bool {
		return strings.Contains(part, typeProtobuf) && !strings.Contains(part, "as="+asPartial)
	})
	if len(others) == 0 {
		return notAcceptable("only the following media types are accepted: " + strings.Join([]string{typeJSON, typeYAML}, ", "))
	}
	r.Header.Set("Accept", strings.Join(others, ","))
	return nil
}

func notAcceptable(message string) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusNotAcceptable, Reason: metav1.StatusReasonNotAcceptable, Message: message,
		Details: &metav1.StatusDetails{},
	}}
}

// mismatch is the error for a client that requests list metadata for an object, or the reverse.
func mismatch(as, what string, gvk schema.GroupVersionKind) error {
	return notAcceptable(fmt.Sprintf("you requested %s, but the requested object is %s (*%s.%s)", as, what, gvk.Version, gvk.Kind))
}

// bodyMedia returns the media type of the request's body, which defaults to JSON.
func bodyMedia(r *http.Request) (string, error) {
	header := r.Header.Get("Content-Type")
	if header == "" {
		return typeJSON, nil
	}
	media, _, err := mime.ParseMediaType(header)
	if err == nil {
		if known, ok := canonicalMedia(media); ok && !strings.Contains(media, "*") {
			return known, nil
		}
	}
	return "", unsupportedMedia()
}

func unsupportedMedia() error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusUnsupportedMediaType, Reason: metav1.StatusReasonUnsupportedMediaType,
		Message: "the body of the request was in an unknown format - accepted media types include: " +
			strings.Join([]string{typeJSON, typeYAML, typeProtobuf}, ", "),
	}}
}
