package receiver

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/transport/egress"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

const (
	timeout = 20 * time.Second
	// maxResponse limits what is read of a response, and maxReason what is quoted of it, in bytes.
	maxResponse = 16 << 10
	maxReason   = 200
)

// Message is a batch of alerts with its origin.
type Message struct {
	alert.Batch
	// Dashboard is the URL at which the alerts' paths begin. It is empty without a dashboard.
	Dashboard string
	Cluster   string
	Now       time.Time
}

func (m Message) link(path string) string {
	if m.Dashboard == "" {
		return ""
	}
	return m.Dashboard + path
}

// Dial opens a TCP connection.
type Dial func(ctx context.Context, address string) (net.Conn, error)

// Send makes one attempt to deliver a message, and returns nil if the receiver has accepted it.
func (r *Receiver) Send(ctx context.Context, dial Dial, m Message) error {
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
		if err := r.request(ctx, dial, content); err != nil {
			return err
		}
	}
	return nil
}

func (r *Receiver) request(ctx context.Context, dial Dial, content content) error {
	request, err := http.NewRequestWithContext(ctx, content.method, content.url, bytes.NewReader(content.body))
	if err != nil {
		return r.failure(err)
	}
	request.Header = content.header
	request.Header.Set("User-Agent", "Muster/"+version.Version)
	client := http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy: egress.Proxy, TLSClientConfig: &tls.Config{RootCAs: r.roots}, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
			OnProxyConnectResponse: checkProxyResponse,
			DialContext:            func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) },
		},
	}
	response, err := client.Do(request)
	if err != nil {
		return r.failure(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxResponse)) // The status code decides.
	return r.checkResponse(response.StatusCode, string(bytes.TrimSpace(body)))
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

func (r *Receiver) checkResponse(code int, body string) error {
	status := strings.TrimSpace(fmt.Sprintf("the receiver responded with %d %s", code, http.StatusText(code)))
	// The responses of arbitrary programs may echo the request in any encoding.
	arbitrary, page := r.Type == Webhook || r.Type == Heartbeat, strings.HasPrefix(body, "<")
	switch {
	case code/100 == 2 && page && !arbitrary:
		return fmt.Errorf("the receiver responded with a web page, so the URL is not that of the %s API", r.Type)
	case code/100 == 2:
		return nil
	case code/100 == 3:
		return errors.New(status + ": redirects are not followed, so use the final URL")
	case arbitrary || page || body == "":
		return errors.New(status)
	}
	return errors.New(status + ": " + r.redact(body))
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
		if err = op.Err; op.Op == "proxyconnect" {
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

// redact removes the parts of the URL from a text of the receiver or of a library.
func (r *Receiver) redact(text string) string {
	password, _ := r.url.User.Password()
	user := r.url.User.Username()
	secrets := []string{password, user, r.url.Hostname()}
	for _, credential := range []string{password, user, user + ":" + password, "\x00" + user + "\x00" + password} {
		if len(credential) > 2 {
			secrets = append(secrets, base64.StdEncoding.EncodeToString([]byte(credential)))
		}
	}
	query, _ := url.PathUnescape(r.url.RawQuery) // The raw form is removed in any case.
	parts := strings.Join([]string{r.url.Path, r.url.EscapedPath(), r.url.RawQuery, query}, "/")
	for part := range strings.FieldsFuncSeq(parts, func(c rune) bool { return strings.ContainsRune("/&=:,", c) }) {
		if len(part) > 2 && !slices.Contains([]string{"api", "alerts", "from", "chat_id"}, part) {
			secrets = append(secrets, part)
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	var patterns []string
	for _, secret := range secrets {
		if secret != "" {
			patterns = append(patterns, regexp.QuoteMeta(strings.ToValidUTF8(secret, "?")))
		}
	}
	pattern := regexp.MustCompile("(?i)" + strings.Join(patterns, "|"))
	return alert.Line(pattern.ReplaceAllLiteralString(strings.ToValidUTF8(text, "?"), "***"), maxReason)
}
