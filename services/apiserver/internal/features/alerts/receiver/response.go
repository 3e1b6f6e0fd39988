package receiver

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// MaxRetryAfter limits the time for which a receiver can suspend its requests.
const MaxRetryAfter = time.Hour

// Rejection is the error for an HTTP response that does not confirm a delivery.
type Rejection struct {
	// Throttled is set if the receiver wants fewer requests, whatever their content.
	Throttled bool
	// RetryAfter is the time for which the receiver wants no request. It is zero if the receiver has named none.
	RetryAfter time.Duration

	message string
}

// Error implements error.
func (r *Rejection) Error() string { return r.message }

var (
	// confirmation matches the plain texts that confirm a delivery. An Office 365 connector responds with 1.
	confirmation = regexp.MustCompile(`(?i)^"?(|1|ok|true|success|accepted|created|sent)[.!]?"?$`)
	// complaint matches the words of an error, for services whose confirmation is not known.
	complaint = regexp.MustCompile(`(?i)(\b|_)(invalid|error|failed|failure|denied|unauthori[sz]ed|forbidden|prohibited|archived|` +
		`disabled|revoked|expired|missing|not[ _]found|rate[ _]?limited|too[ _]many)(\b|_)|^(no|not)_\w+$`)
	// ignoredPing matches the responses with which Healthchecks ignores a ping.
	ignoredPing = regexp.MustCompile(`(?i)^OK \((not found|rate limited)\)`)
	// connectorFailure matches the errors that an Office 365 connector reports with status 200.
	connectorFailure = regexp.MustCompile(`(?i)^"?(Webhook message delivery failed|Microsoft Teams endpoint returned HTTP error)`)
	rateLimited      = regexp.MustCompile(`(?i)rate[ _]?limit|HTTP error 429`)
	// loginPage matches a page that demands a login, or that redirects the browser.
	loginPage = regexp.MustCompile(`(?i)type=["']?password|http-equiv=["']?refresh|` +
		`(<(title|h1|h2|body|html|button)\b[^>]*>[^<]*|<form\b[^>]*)\b(log[ -]?in|sign[ _-]?in|authentication required)`)
)

// response is an HTTP response with the beginning of its body.
type response struct {
	code   int
	header http.Header
	body   string
	// fields is nil unless the body is a JSON object.
	fields object
}

func newResponse(code int, header http.Header, body []byte) response {
	text := strings.TrimSpace(strings.TrimPrefix(string(body), "\ufeff"))
	resp := response{code: code, header: header, body: text}
	_ = json.Unmarshal([]byte(text), &resp.fields) // Any other body has no fields.
	return resp
}

func (resp response) isPage() bool { return strings.HasPrefix(resp.body, "<") }

// checkResponse returns a Rejection unless a response confirms the delivery of a message.
func (r *Receiver) checkResponse(resp response, m Message) error {
	err := r.responseError(resp, m)
	if err == nil {
		return nil
	}
	rejection := &Rejection{message: err.Error(), RetryAfter: resp.retryAfter(time.Now())}
	busy := resp.code == http.StatusTooManyRequests || resp.code == http.StatusServiceUnavailable
	rejection.Throttled = busy || rejection.RetryAfter > 0 || rateLimited.MatchString(resp.reason())
	if rejection.RetryAfter > 0 {
		rejection.message += fmt.Sprintf(" (retry after %s)", rejection.RetryAfter)
	}
	return rejection
}

func (r *Receiver) responseError(resp response, m Message) error {
	status := strings.TrimSpace(fmt.Sprintf("the receiver responded with %d %s", resp.code, http.StatusText(resp.code)))
	switch {
	case resp.code/100 == 3:
		return errors.New(status + ": redirects are not followed, so use the final URL")
	case resp.code/100 != 2:
	case resp.isPage():
		return r.pageError(resp.body)
	case r.reportsFailure(resp):
		status += ", but did not accept the request"
	default:
		return nil
	}
	reason := resp.reason()
	if reason == "" || m.echoesLog(reason) {
		return errors.New(status)
	}
	return errors.New(status + ": " + r.redact(reason))
}

// pageError evaluates a web page with status 2xx. An arbitrary program may confirm a request with a page.
func (r *Receiver) pageError(page string) error {
	knownHeartbeat := inDomain(r.url, "hc-ping.com") || pingPath.MatchString(trimmedPath(r.url))
	arbitrary := r.Type == Webhook || (r.Type == Heartbeat && !knownHeartbeat)
	switch {
	case loginPage.MatchString(page):
		return errors.New("the receiver responded with a web page for a login or a redirect, so the request did not reach its API")
	case arbitrary:
		return nil
	}
	return fmt.Errorf("the receiver responded with a web page, so the URL is not that of the %s API", r.Type)
}

// reportsFailure reports whether the body of a response with status 2xx denies the delivery. Many programs imitate these APIs
// and confirm in their own words, so a confirmation is required only of a service that is known.
func (r *Receiver) reportsFailure(resp response) bool {
	switch {
	case resp.fields != nil:
		return r.fieldsReportFailure(resp.fields)
	case strings.HasPrefix(resp.body, "{"), strings.HasPrefix(resp.body, "["): // The JSON may exceed maxResponse.
		return false
	case confirmation.MatchString(resp.body):
		return false
	case ignoredPing.MatchString(resp.body), connectorFailure.MatchString(resp.body):
		return true
	}
	return r.kind.textFails == nil || r.kind.textFails(r, resp.body)
}

func complains(_ *Receiver, body string) bool { return complaint.MatchString(body) }

func (r *Receiver) fieldsReportFailure(fields object) bool {
	// Slack, Telegram and Uptime Kuma have ok, and Rocket.Chat has success.
	for _, name := range []string{"ok", "success"} {
		if succeeded, ok := fields[name].(bool); ok {
			return !succeeded
		}
	}
	// PagerDuty and Alertmanager have status, and Zulip has result.
	status := strings.ToLower(cmp.Or(explanation(fields["status"]), explanation(fields["result"])))
	switch {
	case status == "success", status == "ok":
		return false
	case slices.Contains([]string{"error", "failed", "failure"}, status):
		return true
	case r.kind.fieldsFail != nil && r.kind.fieldsFail(fields, status):
		return true
	}
	// Google Chat and ntfy have only error.
	reason := explanation(fields["error"])
	return !confirmation.MatchString(reason) && !strings.EqualFold(reason, "none")
}

// reason returns the part of the body that explains a failure. It is not redacted.
func (resp response) reason() string {
	if resp.isPage() {
		return ""
	}
	return cmp.Or(explanation(resp.fields), resp.body)
}

// explanation returns the texts of an error in a decoded JSON value.
func explanation(value any) string {
	var parts []any
	switch value := value.(type) {
	case string:
		return value
	case []any:
		parts = value
	case object:
		for _, name := range []string{"error", "description", "message", "msg", "detail", "errors"} {
			parts = append(parts, value[name])
		}
	}
	var texts []string
	for _, part := range parts {
		if text := explanation(part); text != "" {
			texts = append(texts, text)
		}
	}
	return strings.Join(slices.Compact(texts), ": ")
}

// retryAfter returns the wait in the header Retry-After, or else in Discord's or Telegram's field retry_after.
func (resp response) retryAfter(now time.Time) time.Duration {
	header := strings.TrimSpace(resp.header.Get("Retry-After"))
	if seconds, err := strconv.ParseFloat(header, 64); err == nil && seconds > 0 {
		return boundedWait(seconds)
	}
	if at, err := http.ParseTime(header); err == nil {
		if date, err := http.ParseTime(resp.header.Get("Date")); err == nil { // The receiver's clock may differ.
			now = date
		}
		return boundedWait(at.Sub(now).Seconds())
	}
	fields := resp.fields
	if parameters, ok := fields["parameters"].(object); ok {
		fields = parameters
	}
	seconds, _ := fields["retry_after"].(float64)
	return boundedWait(seconds)
}

func boundedWait(seconds float64) time.Duration {
	seconds = min(max(seconds, 0), MaxRetryAfter.Seconds())
	return time.Duration(math.Ceil(seconds)) * time.Second
}
