package receiver

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/transport/egress"
	"github.com/musterhq/muster/internal/version"
)

const (
	timeout = 20 * time.Second
	// maxResponse limits what is read of a response, and maxReason what is quoted of it, in bytes.
	maxResponse = 16 << 10
	maxReason   = 200
)

// Dial opens a TCP connection.
type Dial func(ctx context.Context, address string) (net.Conn, error)

// Send makes one attempt to deliver a message, and returns nil if the receiver has accepted it. The error for an
// HTTP response is a Rejection.
func (r *Receiver) Send(ctx context.Context, dial Dial, m Message) error {
	if r.includeLog {
		quoted := m.New
		if r.Type == Alertmanager { // Each request replaces the annotations.
			quoted = slices.Concat(m.New, m.Ongoing)
		}
		m.logs = readLogs(quoted)
		m.outputs = outputsOf(quoted)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	send := r.sendHTTP
	if r.Type == Email {
		send = r.sendMail
	}
	// A connection ends with the attempt, also during a handshake, which net/http would continue for its next request.
	err := send(ctx, func(_ context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err == nil {
			context.AfterFunc(ctx, func() { _ = conn.Close() })
		}
		return conn, err
	}, m)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("the receiver did not respond within %s", timeout)
	}
	return err
}

func (r *Receiver) sendHTTP(ctx context.Context, dial Dial, m Message) error {
	for _, content := range r.contents(m) {
		resp, err := r.request(ctx, dial, content)
		if err != nil {
			return r.failure(err)
		}
		if err := r.checkResponse(resp, m); err != nil {
			return err
		}
	}
	return nil
}

func (r *Receiver) request(ctx context.Context, dial Dial, content content) (response, error) {
	request, err := http.NewRequestWithContext(ctx, content.method, content.url, bytes.NewReader(content.body))
	if err != nil {
		return response{}, err
	}
	request.Header = content.header
	request.Header.Set("User-Agent", "Muster/"+version.Version)
	client := http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy:                  egress.Proxy,
			TLSClientConfig:        &tls.Config{RootCAs: r.roots},
			DisableKeepAlives:      true,
			MaxResponseHeaderBytes: 64 << 10,
			OnProxyConnectResponse: checkProxyResponse,
			DialContext:            func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) },
		},
	}
	resp, err := client.Do(request)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponse)) // What has arrived decides.
	return newResponse(resp.StatusCode, resp.Header, body), nil
}

// proxyDenial is the status code with which an HTTP proxy has rejected a connection.
type proxyDenial int

func (code proxyDenial) Error() string {
	return fmt.Sprintf("the server's HTTP proxy responded with %d %s: check its login and its rules, or add the receiver's host to NO_PROXY",
		int(code), http.StatusText(int(code)))
}

func checkProxyResponse(_ context.Context, _ *url.URL, _ *http.Request, response *http.Response) error {
	if response.StatusCode != http.StatusOK {
		return proxyDenial(response.StatusCode)
	}
	return nil
}

// failure describes an error of the network without the addresses that Go adds.
func (r *Receiver) failure(err error) error {
	if denial, ok := errors.AsType[proxyDenial](err); ok {
		return denial
	}
	operation := "the connection failed: "
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
		if op.Op == "proxyconnect" {
			operation = "the connection to the HTTP proxy failed: "
		}
	}
	reason := r.redact(err.Error())
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		reason = "DNS lookup: " + r.redact(lookup.Err)
	} else if call, ok := errors.AsType[*os.SyscallError](err); ok {
		reason = call.Err.Error()
	} else if errors.As(err, new(x509.HostnameError)) {
		reason = "the TLS certificate is for another hostname"
	} else if errors.As(err, new(x509.UnknownAuthorityError)) {
		reason = "the TLS certificate is signed by an unknown CA; add the receiver with that CA (--ca-file)"
	} else if errors.As(err, new(tls.RecordHeaderError)) || errors.Is(err, http.ErrSchemeMismatch) {
		reason = "the port does not use TLS; check the URL's port and scheme"
	}
	return errors.New(operation + reason)
}
