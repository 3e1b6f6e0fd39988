// Package discovery exports the OIDC documents of service account tokens as static files.
package discovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/musterhq/muster/internal/linux/durable"
)

// The documents have the same paths at the API server, in the directory and below the issuer.
const (
	configurationPath = "/.well-known/openid-configuration"
	keysPath          = "/openid/v1/jwks"
)

const maxDocumentBytes = 1 << 20

// Documents are the discovery document and the key set of an issuer.
type Documents struct {
	Issuer string
	byPath map[string]map[string]any
}

// Fetch reads the documents from an API server, and makes the discovery document refer to the keys below the issuer.
func Fetch(ctx context.Context, client *http.Client, server string) (Documents, error) {
	d := Documents{byPath: map[string]map[string]any{}}
	for _, path := range []string{configurationPath, keysPath} {
		document, err := get(ctx, client, below(server, path))
		if err != nil {
			return Documents{}, fmt.Errorf("read %s: %w", path, err)
		}
		d.byPath[path] = document
	}
	d.Issuer, _ = d.byPath[configurationPath]["issuer"].(string)
	if d.Issuer == "" {
		return Documents{}, fmt.Errorf("the discovery document has no issuer: check that %s is an API server", server)
	}
	d.byPath[configurationPath]["jwks_uri"] = below(d.Issuer, keysPath)
	return d, nil
}

func below(base, path string) string { return strings.TrimSuffix(base, "/") + path }

func get(ctx context.Context, client *http.Client, address string) (map[string]any, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusForbidden {
		return nil, errors.New("access denied: bind the ClusterRole system:service-account-issuer-discovery to your user")
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the server responded with %s", response.Status)
	}
	var document map[string]any
	err = json.NewDecoder(io.LimitReader(response.Body, maxDocumentBytes)).Decode(&document)
	return document, err
}

// IsInternal reports whether the issuer is the API's name in the cluster's DNS.
func (d Documents) IsInternal() bool {
	return strings.HasPrefix(d.Issuer, "https://kubernetes.default.svc")
}

// Write replaces the files in a directory, which a web server may be serving, and prints the URL of each file.
func (d Documents) Write(dir string, out io.Writer) error {
	for _, path := range []string{keysPath, configurationPath} {
		file := filepath.Join(filepath.Clean(dir), filepath.FromSlash(path))
		if err := writeJSON(file, d.byPath[path]); err != nil {
			return fmt.Errorf("write %s: %w", file, err)
		}
		if _, err := fmt.Fprintf(out, "wrote %s; serve it at %s\n", file, below(d.Issuer, path)); err != nil {
			return err
		}
	}
	return nil
}

func writeJSON(file string, document any) error {
	text, err := json.MarshalIndent(document, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return durable.ReplaceFile(file, append(text, '\n'), 0o644)
}
