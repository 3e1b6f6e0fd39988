package imageregistry

import (
	"errors"
	"io"
	"net/http"
	"uuid"
)

// uploadHeaders are the request and response headers that describe an upload.
var uploadHeaders = []string{
	"Content-Range", "Content-Type", "Docker-Content-Digest", "Docker-Upload-Uuid", "Location", "Range",
}

// serveUpload routes a request for an open upload. Behind a load balancer, one upload's requests reach
// several servers, which proxy them to the server that started it.
func serveUpload(here handler) handler {
	return func(r *Registry, w http.ResponseWriter, req *http.Request, to target) error {
		_, err := uuid.Parse(to.reference)
		if err != nil || r.uploads.has(to.reference) || !peersAllowed(req.Context()) {
			return here(r, w, req, to)
		}
		address := r.blobs.peers.uploading(req.Context(), to)
		if address == "" {
			return here(r, w, req, to) // responds that the upload is unknown
		}
		return r.blobs.peers.forward(w, req, address)
	}
}

// forward proxies a request to another server.
func (p *peers) forward(w http.ResponseWriter, req *http.Request, address string) error {
	out, err := http.NewRequestWithContext(req.Context(), req.Method, "https://"+address+req.URL.RequestURI(), req.Body)
	if err != nil {
		return err
	}
	out.ContentLength = req.ContentLength
	copyHeaders(out.Header, req.Header)
	out.Header.Set(localHeader, "1")
	response, err := p.uploads.Do(out)
	if err != nil {
		return errors.Join(errUnavailable, err)
	}
	defer response.Body.Close()
	copyHeaders(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	_, _ = io.Copy(w, response.Body)
	return nil
}

func copyHeaders(to, from http.Header) {
	for _, name := range uploadHeaders {
		if value := from.Get(name); value != "" {
			to.Set(name, value)
		}
	}
}
