package unary

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
)

func TestReleaseTLSBuffersKeepsUnreadData(t *testing.T) {
	body := strings.Repeat("0123456789", 2000)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
	defer server.Close()
	conn, err := tls.Dial("tcp", server.Listener.Addr().String(), server.Client().Transport.(*http.Transport).TLSClientConfig)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, err = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
	var got strings.Builder
	for err == nil {
		_, err = io.CopyN(&got, conn, 7)
		releaseTLSBuffers(conn)
	}
	if !strings.HasSuffix(got.String(), body) {
		t.Errorf("read %d bytes without the whole body: %v", got.Len(), err)
	}
	for field, value := range reflect.ValueOf(conn).Elem().Fields() {
		if field.Type.PkgPath() == "bytes" && value.Field(0).Cap() > 0 {
			t.Errorf("%s still has %d bytes", field.Name, value.Field(0).Cap())
		}
	}
}
