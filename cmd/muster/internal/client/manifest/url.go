package manifest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// Limits for downloading a URL. Like kubectl, fetch retries after a server error.
const (
	maxBytes     = 64 << 20
	fetchTimeout = time.Minute
	attempts     = 3
)

// retryDelay is the time between attempts.
var retryDelay = time.Second

func isURL(path string) bool {
	return strings.HasPrefix(path, "http://") || strings.HasPrefix(path, "https://")
}

// fetch downloads a URL.
func fetch(ctx context.Context, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		raw, again, err := fetchOnce(ctx, url)
		if err == nil || !again || attempt == attempts {
			return raw, err
		}
		if !wait.Sleep(ctx, retryDelay) {
			return nil, err
		}
	}
}

// fetchOnce downloads a URL, and reports whether a failure is worth retrying.
func fetchOnce(ctx context.Context, url string) (raw []byte, again bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, false, fmt.Errorf("read manifests: %w", err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, true, fmt.Errorf("read manifests: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, response.StatusCode >= http.StatusInternalServerError, fmt.Errorf("read manifests: %s: the server returned %s", url, response.Status)
	}
	if strings.HasPrefix(response.Header.Get("Content-Type"), "text/html") {
		return nil, false, fmt.Errorf("read manifests: %s is a web page: use the URL of the file itself (on GitHub, the Raw link)", url)
	}
	raw, err = io.ReadAll(io.LimitReader(response.Body, maxBytes+1))
	switch {
	case err != nil:
		return nil, true, fmt.Errorf("read manifests: %s: %w", url, err)
	case len(raw) > maxBytes:
		return nil, false, errors.New("read manifests: " + url + " is larger than 64 MB")
	}
	return raw, false, nil
}
