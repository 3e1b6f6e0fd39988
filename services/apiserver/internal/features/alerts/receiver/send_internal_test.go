package receiver

import (
	"crypto/tls"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestFailuresOfTheProxyAndOfTLSAreNamed(t *testing.T) {
	r := &Receiver{url: &url.URL{Host: "example.com", Path: "/tls"}}
	denied := checkProxyResponse(t.Context(), nil, nil, &http.Response{StatusCode: http.StatusForbidden})
	for err, want := range map[error]string{
		&url.Error{Err: denied}:                  "HTTP proxy responded with 403",
		&url.Error{Err: http.ErrSchemeMismatch}:  "does not use TLS",
		&url.Error{Err: tls.RecordHeaderError{}}: "does not use TLS",
	} {
		if got := r.failure(err); !strings.Contains(got.Error(), want) {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}
