package storage

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

func TestPatienceIsForAnEndpointThatHasWorked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r requester
		expect := func(ctx context.Context, least, most time.Duration, wantStalled bool) {
			t.Helper()
			begin := time.Now()
			err := r.retry(ctx, func() error { return io.ErrUnexpectedEOF })
			took := time.Since(begin)
			if took < least || took > most || !errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, ErrStalled) != wantStalled {
				t.Errorf("got %v after %v", err, took)
			}
		}
		succeed := func() { _ = r.retry(t.Context(), func() error { return nil }) }
		expect(t.Context(), time.Second/2, 4*time.Second, false)
		succeed()
		expect(t.Context(), patience, patience+time.Minute, true)
		expect(t.Context(), 0, 0, false)
		succeed()
		short, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		expect(short, 30*time.Second, 50*time.Second, false)
	})
}

func TestFirstRequestOutlastsOnlyADroppedConnection(t *testing.T) {
	for name, test := range map[string]struct {
		fault    error
		recovers bool
	}{
		"closed":  {io.EOF, true},
		"reset":   {&net.OpError{Op: "read", Err: syscall.ECONNRESET}, true},
		"refused": {&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, false},
		"silent":  {ErrStalled, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			faults := []error{test.fault, test.fault, nil}
			sent := 0
			err := new(requester).retry(t.Context(), func() error {
				sent++
				return faults[sent-1]
			})
			if (err == nil) != test.recovers {
				t.Errorf("%s: got %v after %d attempts", name, err, sent)
			}
		})
	}
}

func TestDownloadOutlastsASilentConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rest := []string{"ab", "cd"}
		c := &client{close: func() {}}
		c.getObject = func(ctx context.Context, _, _ string, _ minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, http.Header, error) {
			body := io.Reader(strings.NewReader(rest[0]))
			rest = rest[1:]
			if len(rest) > 0 {
				silent, peer := io.Pipe()
				context.AfterFunc(ctx, func() { peer.CloseWithError(ctx.Err()) })
				body = io.MultiReader(body, silent)
			}
			return io.NopCloser(body), minio.ObjectInfo{}, http.Header{"Content-Range": {"set"}}, nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		d := &download{client: c, ctx: ctx}
		defer d.Close()
		got, err := io.ReadAll(d)
		if string(got) != "abcd" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestResponsesThatAreRepeated(t *testing.T) {
	for response, want := range map[minio.ErrorResponse]bool{
		{StatusCode: 429, Message: "This workload has exceeded its bandwidth quota."}: true,
		{StatusCode: 503, Code: "SlowDown", Message: "Request quota exceeded"}:        true,
		{StatusCode: 200, Code: "InternalError"}:                                      true,
		{StatusCode: 409, Code: "OperationAborted"}:                                   true,
		{StatusCode: 403, Code: "QuotaExceeded"}:                                      false,
	} {
		if isTransient(response) != want || outOfSpace(response) == want {
			t.Errorf("%d %s: repeated: %t, full: %t", response.StatusCode, response.Code, isTransient(response), outOfSpace(response))
		}
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestUnknownAmazonRegionGetsItsOwnRequests(t *testing.T) {
	for host, want := range map[string]string{
		"backups." + fallbackHost: "backups.s3.ap-southeast-19.amazonaws.com",
		fallbackHost:              "s3.ap-southeast-19.amazonaws.com",
	} {
		var sent *http.Request
		record := roundTripper(func(r *http.Request) (*http.Response, error) {
			sent = r
			return &http.Response{Body: http.NoBody}, nil
		})
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+host+"/a", nil)
		response, err := regional{record, credentials.NewStaticV4("a", "b", "")}.RoundTrip(signer.SignV4(*request, "a", "b", "", "ap-southeast-19"))
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if sent.URL.Host != want || sent.Host != want || !strings.Contains(sent.Header.Get("Authorization"), "/ap-southeast-19/s3/") {
			t.Errorf("%s: sent to %s with %v", host, sent.URL, sent.Header)
		}
	}
}
