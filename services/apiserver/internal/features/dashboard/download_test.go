package dashboard_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/jsonrpc"
)

// exporter ends an export as the PVC's name says.
type exporter struct {
	transferv1.UnimplementedTransferServiceServer
}

func (exporter) Export(r *transferv1.ExportRequest, stream transferv1.TransferService_ExportServer) error {
	if !slices.Equal(metadata.ValueFromIncomingContext(stream.Context(), "authorization"), []string{"Bearer good"}) {
		return status.Error(codes.PermissionDenied, "denied")
	}
	err := stream.Send(&transferv1.ExportResponse{Data: []byte("<html>")})
	switch r.GetClaim() {
	case "fails":
		return status.Error(codes.Unavailable, "the node is gone")
	case "stops":
		return err
	}
	return stream.Send(&transferv1.ExportResponse{Data: []byte("end"), Summary: &transferv1.Summary{}})
}

func TestDownloadIsCompleteOrFails(t *testing.T) {
	api := jsonrpc.New(jsonrpc.Config{})
	transferv1.RegisterTransferServiceServer(api, exporter{})
	server := httptest.NewServer(dashboard.New(dashboard.Assets(), api))
	defer server.Close()
	const file, text = "application/octet-stream", "text/plain; charset=utf-8"
	for _, test := range []struct {
		token, claim, contentType, body string
		code                            int
		broken                          bool
	}{
		{"good", "data", file, "<html>end", http.StatusOK, false},
		{"good", "fails", file, "<html>", http.StatusOK, true},
		{"good", "stops", file, "<html>", http.StatusOK, true},
		{"bad", "data", text, "denied", http.StatusForbidden, false},
		{"", "data", text, "post a form", http.StatusBadRequest, false},
	} {
		form := url.Values{"token": {test.token}, "claim": {test.claim}}
		response, err := server.Client().PostForm(server.URL+jsonrpc.DownloadPrefix+"a.tar?token=good", form) // The URL's token is ignored.
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if response.StatusCode != test.code || response.Header.Get("Content-Type") != test.contentType {
			t.Errorf("%+v: got %s, %v", test, response.Status, response.Header)
		}
		if !strings.Contains(string(body), test.body) || (err != nil) != test.broken {
			t.Errorf("%+v: got %q, %v", test, body, err)
		}
	}
}
