package jsonrpc

import (
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
)

const (
	// DownloadPrefix is the path that serves a volume's export as a file. The rest of the path only names the file.
	DownloadPrefix = Prefix + "download/"
	// downloadStallLimit is how long a browser may pause a download, for example to ask where to save it.
	downloadStallLimit = 10 * time.Minute
)

// download presents the submission of a form as a call of TransferService.Export. A browser streams only the response
// to a navigation to its disk. A navigation has no Authorization header, so the form has the token.
type download struct {
	*call
	complete bool
}

func (h *Handler) serveDownload(c *call) {
	d := &download{call: c}
	err := h.export(d)
	switch {
	case err == nil && d.complete:
	case err == nil, d.started:
		panic(http.ErrAbortHandler) // Only a broken response makes the browser discard the file.
	default:
		failed := rpc.StatusOf(err)
		http.Error(c.w, "The volume could not be exported: "+failed.Message, int(failed.Code))
	}
}

func (h *Handler) export(d *download) (err error) {
	d.r.Body = http.MaxBytesReader(d.w, d.r.Body, maxAnonymousRequest)
	d.deadline(d.control.SetReadDeadline, stallLimit)
	if d.r.Method != http.MethodPost || d.r.ParseForm() != nil || d.r.PostForm.Get("token") == "" {
		return status.Error(codes.InvalidArgument, "post a form with the fields token, namespace and claim")
	}
	d.deadline(d.control.SetReadDeadline, 0)
	d.deadline(d.control.SetWriteDeadline, 0)
	r := d.r.Clone(d.r.Context())
	r.TLS = nil // Any site can post a form with the user's client certificate.
	r.Header.Set("Authorization", "Bearer "+r.PostForm.Get("token"))
	d.ctx, err = h.contextOf(r)
	if err != nil {
		return err
	}
	return h.methods[Prefix+strings.TrimPrefix(transferv1.TransferService_Export_FullMethodName, "/")].serve(d)
}

// RecvMsg returns the form as the request.
func (d *download) RecvMsg(message any) error {
	request := message.(*transferv1.ExportRequest)
	request.Namespace = d.r.PostForm.Get("namespace")
	request.Claim = d.r.PostForm.Get("claim")
	return nil
}

// SendMsg writes a part of the archive.
func (d *download) SendMsg(message any) error {
	part := message.(*transferv1.ExportResponse)
	if !d.started {
		d.started = true
		d.w.Header().Set("Content-Type", "application/octet-stream")
		d.w.Header().Set("X-Content-Type-Options", "nosniff")
		d.w.Header().Set("Cache-Control", "no-store")
	}
	d.deadline(d.control.SetWriteDeadline, downloadStallLimit)
	defer d.deadline(d.control.SetWriteDeadline, 0)
	if _, err := d.w.Write(part.GetData()); err != nil {
		return err
	}
	d.complete = part.GetSummary() != nil
	return d.control.Flush()
}
