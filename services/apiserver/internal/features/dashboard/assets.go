package dashboard

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
)

// pagePolicy is the Content-Security-Policy of the page. The nonce allows only style elements, which the
// editor and the terminal create.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-" + noncePlaceholder + "'; img-src 'self' data:; " +
	"font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

const noncePlaceholder = "CSP_NONCE"

// contentTypes are fixed, because package mime depends on the machine's files.
var contentTypes = map[string]string{
	".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8", ".txt": "text/plain; charset=utf-8",
	".svg": "image/svg+xml", ".png": "image/png", ".woff2": "font/woff2",
}

// servePage serves the one page, whose script interprets the path.
func servePage(w http.ResponseWriter, r *http.Request, assets fs.FS) {
	page, err := fs.ReadFile(assets, "index.html")
	if err != nil {
		http.NotFound(w, r)
		return
	}
	nonce := rand.Text()
	w.Header().Set("Content-Security-Policy", strings.ReplaceAll(pagePolicy, noncePlaceholder, nonce))
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write(bytes.ReplaceAll(page, []byte(noncePlaceholder), []byte(nonce))) // The client may have disconnected.
}

// serveAsset serves a file, which may be stored compressed as NAME.gz. Nothing is cached in memory.
func serveAsset(w http.ResponseWriter, r *http.Request, assets fs.FS) {
	name := strings.TrimPrefix(r.URL.Path, "/")
	file, err := assets.Open(name + ".gz")
	compressed := err == nil
	if !compressed {
		file, err = assets.Open(name)
	}
	var info fs.FileInfo
	if err == nil {
		defer file.Close()
		info, err = file.Stat()
	}
	contentType, known := contentTypes[path.Ext(name)]
	if err != nil || !known {
		http.NotFound(w, r)
		return
	}
	header, body := w.Header(), io.Reader(file)
	if compressed && !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		if body, err = gzip.NewReader(file); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
	} else {
		header.Set("Content-Length", strconv.FormatInt(info.Size(), 10))
		if compressed {
			header.Set("Content-Encoding", "gzip")
		}
	}
	header.Set("Content-Type", contentType)
	header.Set("Vary", "Accept-Encoding")
	if strings.Contains(name, "-") { // The name contains a hash of the content.
		header.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	_, _ = io.Copy(w, body) // The client may have disconnected.
}
