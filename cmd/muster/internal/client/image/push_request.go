package image

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// stallTimeout is how long a server may neither accept data nor respond. A request has no other
// time limit, because a layer can be of any size and a link of any speed.
const stallTimeout = time.Minute

var errStalled = errors.New("the server made no progress for a minute; check `muster health` and your network connection")

// shortResponse is a response whose short body was read.
type shortResponse struct {
	request string
	status  int
	body    string
}

func (a *shortResponse) expect(status int) error {
	if a.status == status {
		return nil
	}
	var document struct {
		Errors []struct{ Message string }
	}
	isFull := a.status == http.StatusInsufficientStorage
	if isFull && json.Unmarshal([]byte(a.body), &document) == nil && len(document.Errors) == 1 {
		return errors.New(document.Errors[0].Message)
	}
	return fmt.Errorf("%s: %d %s: %s", a.request, a.status, http.StatusText(a.status), strings.TrimSpace(a.body))
}

func (t Target) do(ctx context.Context, method, path string, body io.Reader, size int64, headers map[string]string) (*shortResponse, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer watchdog.Stop()
	if body != nil {
		body = countingReader{body, func(int64) { watchdog.Reset(stallTimeout) }}
	}
	request, err := http.NewRequestWithContext(ctx, method, t.URL+path, body)
	if err != nil {
		return nil, err
	}
	request.ContentLength = size
	for key, value := range headers {
		request.Header.Set(key, value)
	}
	response, err := t.Client.Do(request)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return &shortResponse{request: method + " " + request.URL.Path, status: response.StatusCode, body: string(content)}, nil
}

// countingReader reports the size of every read.
type countingReader struct {
	io.Reader
	add func(bytes int64)
}

func (c countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.add(int64(n))
	return n, err
}
