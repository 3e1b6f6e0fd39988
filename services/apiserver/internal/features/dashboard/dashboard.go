// Package dashboard serves the dashboard's origin: its assets, and the part of the API that is safe there.
//
// Scripts of this origin can read the user's token, so nothing that a pod, a node or an aggregated API server
// wrote may become a page or a script. The API therefore requires a bearer token, which browsers do not send
// when they navigate or load a script. Proxy subresources are rejected, and response headers are replaced.
package dashboard

import (
	"embed"
	"io/fs"
	"net/http"
	"strings"
)

//go:embed all:dist
var dist embed.FS

// Assets returns the build output of the dashboard's source.
func Assets() fs.FS {
	assets, err := fs.Sub(dist, "dist")
	if err != nil {
		panic(err) // The name is valid.
	}
	return assets
}

// New returns the handler of the dashboard's listener. api serves the API's paths.
func New(assets fs.FS, api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		switch first {
		case "api", "apis", "version", "openapi", "prometheus", "muster":
			serveAPI(w, r, api)
			return
		}
		secure(w.Header(), sandboxPolicy)
		switch {
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
		case first == "assets":
			serveAsset(w, r, assets)
		case first == "favicon.ico" || first == "v2": // Browsers and registry clients must not get a page.
			http.NotFound(w, r)
		default:
			servePage(w, r, assets)
		}
	})
}

// sandboxPolicy is the Content-Security-Policy of everything but the page. If a browser displays such a
// response, the document has an opaque origin and runs no scripts.
const sandboxPolicy = "sandbox; default-src 'none'; frame-ancestors 'none'"

// secure sets the headers that every response has. Strict-Transport-Security is not among them, because it
// would apply to all ports of the host.
func secure(header http.Header, policy string) {
	header.Set("Content-Security-Policy", policy)
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("X-Frame-Options", "DENY")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	header.Set("Permissions-Policy", "camera=(), geolocation=(), microphone=()")
}
