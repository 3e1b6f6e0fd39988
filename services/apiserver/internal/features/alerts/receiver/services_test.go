package receiver_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/receiver"
)

const (
	slackURL      = "/services/T0/B0/secret"
	rocketChatURL = "/hooks/5f3a9c1e2b7d4a6c8e0f1a2b/AbCdEfGhIjKlMnOpQrStUvWxYz0123456789AbCdEfGhIjKl"
	discordURL    = "/api/webhooks/123/secret"
	telegramURL   = "/bot1:secret/sendMessage?chat_id=1"
	workflowURL   = "/powerautomate/automations/direct/workflows/1/triggers/manual/paths/invoke?sig=secret"
	connectorURL  = "/webhookb2/a@b/IncomingWebhook/secret/c"
	googleChatURL = "/v1/spaces/A/messages?key=secret&token=secret"
	pagerDutyURL  = "/v2/enqueue?routing_key=secret"
	pingURL       = "/ping/00000000-0000-4000-8000-000000000000"
	kumaURL       = "/api/push/secret?status=up"
	managerURL    = "/api/v2/alerts"
	webhookURL    = "/hook/secret"
)

// exchange sends a message to a mock. spec.URL is only a path, from which a missing type is detected.
func exchange(t *testing.T, spec receiver.Spec, m receiver.Message, respond http.HandlerFunc) (requests string, err error) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests += fmt.Sprintln(r.URL, r.Header.Get("Title"), string(body))
		respond(w, r)
	}))
	spec.URL = server.URL + spec.URL
	if spec.Type == "" {
		spec.Type = receiver.Detect(spec)
	}
	err = parse(t, spec).Send(t.Context(), dialing(server.Listener), m)
	server.Close()
	return requests, err
}

func replying(code int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for _, header := range headers {
			name, value, _ := strings.Cut(header, ": ")
			w.Header().Set(name, value)
		}
		w.WriteHeader(code)
		_, _ = io.WriteString(w, body)
	}
}

func TestAServiceIsDetectedByItsPath(t *testing.T) {
	for path, want := range map[string]string{
		slackURL:      receiver.Slack,
		rocketChatURL: receiver.Webhook,
		discordURL:    receiver.Discord,
		telegramURL:   receiver.Telegram,
		workflowURL:   receiver.Webhook,
		connectorURL:  receiver.Teams,
		googleChatURL: receiver.GoogleChat,
		pagerDutyURL:  receiver.PagerDuty,
		pingURL:       receiver.Heartbeat,

		"/hooks/abcdefghijklmnopqrstuvwxyz":     receiver.Slack,
		discordURL + "/slack":                   receiver.Slack,
		"/integration/secret/enqueue":           receiver.PagerDuty,
		"/hooks/deploy":                         receiver.Webhook,
		"/00000000-0000-4000-8000-000000000000": receiver.Webhook,
	} {
		if got := receiver.Detect(receiver.Spec{URL: "http://localhost" + path}); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestTheBodyOfA2xxResponseDecides(t *testing.T) {
	for _, c := range []struct{ url, body, reason string }{
		{slackURL, "ok", ""},
		{slackURL, "channel_is_archived", "channel_is_archived"},
		{slackURL, `{"ok":false,"error":"invalid_auth"}`, "invalid_auth"},
		{rocketChatURL, `{"success":true}`, ""},
		{rocketChatURL, `{"result":"success","msg":""}`, ""},
		{rocketChatURL, "Message posted", ""},
		{"/hooks/abcdefghijklmnopqrstuvwxyz", "Message posted", ""},
		{rocketChatURL, `{"success":false,"error":"error-invalid-channel"}`, "error-invalid-channel"},
		{discordURL, `{"id":"1","content":"error"}`, ""},
		{discordURL, `{"message":"Unknown Webhook","code":10015}`, "Unknown Webhook"},
		{telegramURL, `{"ok":true,"result":{"text":"` + strings.Repeat("x", 20000) + `"}}`, ""},
		{telegramURL, `{"ok":false,"description":"chat not found"}`, "chat not found"},
		{connectorURL, "1", ""},
		{connectorURL, "Microsoft Teams endpoint returned HTTP error 413", "HTTP error 413"},
		{googleChatURL, `{"name":"spaces/A/messages/B"}`, ""},
		{googleChatURL, `{"error":{"code":400,"message":"Invalid token secret"}}`, "Invalid token ***"},
		{pagerDutyURL, `{"status":"success","message":"Event processed"}`, ""},
		{pagerDutyURL, `{"status":"invalid event","errors":["'routing_key' is too short"]}`, "'routing_key' is too short"},
		{pingURL, "OK", ""},
		{pingURL, "OK (not found)", "OK (not found)"},
		{pingURL, "OK (rate limited)", "OK (rate limited)"},
		{kumaURL, `{"ok":false,"msg":"Monitor not found or not active."}`, "Monitor not found"},
		{kumaURL, "<!DOCTYPE html><title>Uptime Kuma</title>", "web page"},
		{managerURL, `{"status":"error","error":"bad data"}`, "bad data"},
		{connectorURL, "Webhook message delivery failed with error: timeout", "timeout"},
		{workflowURL, "Webhook message delivery failed with error: timeout", "timeout"},
		{webhookURL, "Received: The last delivery failed: the endpoint returned HTTP error 500", ""},
		{webhookURL, "Thanks, no error", ""},
		{webhookURL, `{"status":"firing","error":null}`, ""},
		{webhookURL, "<html><body>Done</body></html>", ""},
		{webhookURL, "<html><title>Sign in</title></html>", "login"},
		{webhookURL, `{"ok":false,"error":"unknown team"}`, "unknown team"},
	} {
		_, err := exchange(t, receiver.Spec{URL: c.url}, message(1, ""), replying(http.StatusOK, c.body))
		if (err == nil) != (c.reason == "") || !strings.Contains(fmt.Sprint(err), c.reason) {
			t.Errorf("%s with %.80s: got %v, want %q", c.url, c.body, err, c.reason)
		}
	}
}

func TestAnEchoedRequestRevealsNoSecret(t *testing.T) {
	encoded := base64.StdEncoding.EncodeToString([]byte("POST " + webhookURL + " HTTP/1.1"))
	echo := replying(http.StatusBadRequest, "bad request "+webhookURL+" "+encoded)
	_, err := exchange(t, receiver.Spec{URL: webhookURL}, message(1, ""), echo)
	if !strings.HasSuffix(fmt.Sprint(err), "bad request /hook/*** ***") {
		t.Error(err)
	}
}

func TestRetryAfter(t *testing.T) {
	const code = http.StatusTooManyRequests
	for want, respond := range map[time.Duration]http.HandlerFunc{
		0:                      replying(code, "", "Retry-After: NaN"),
		300 * time.Second:      replying(code, "", "Retry-After: 300"),
		2 * time.Minute:        replying(code, "", "Date: Mon, 01 Jan 2001 00:00:00 GMT", "Retry-After: Mon, 01 Jan 2001 00:02:00 GMT"),
		65 * time.Second:       replying(code, `{"retry_after":64.57}`),
		40 * time.Second:       replying(http.StatusOK, `{"ok":false,"parameters":{"retry_after":40}}`),
		receiver.MaxRetryAfter: replying(http.StatusServiceUnavailable, "", "Retry-After: 99999999999999999999"),
	} {
		_, err := exchange(t, receiver.Spec{URL: telegramURL}, message(1, ""), respond)
		if rejection, ok := errors.AsType[*receiver.Rejection](err); !ok || !rejection.Throttled || rejection.RetryAfter != want {
			t.Errorf("got %v, want a wait of %s", err, want)
		}
	}
}

func TestTheFormatsOfTeamsGoogleChatAndPagerDuty(t *testing.T) {
	m := message(1, hostile+"<users/all>")
	m.New[0].ID = "a"
	m.Resolved = message(1, "").New
	m.Resolved[0].ID = "b"
	m.Resolved[0].Ended = m.Now
	for _, c := range []struct {
		spec  receiver.Spec
		wants []string
	}{
		{receiver.Spec{URL: workflowURL, Type: receiver.Teams}, []string{`"type":"message"`, `"type":"AdaptiveCard"`, `{"text":"[CRITICAL] title`}},
		{receiver.Spec{URL: workflowURL, Type: receiver.Webhook}, []string{`"type":"AdaptiveCard"`, `"groupKey"`}},
		{receiver.Spec{URL: workflowURL}, []string{`"type":"AdaptiveCard"`, `"alerts":[{`}},
		{receiver.Spec{URL: rocketChatURL}, []string{`"text":"[CRITICAL] title`, `"alerts":[{`}},
		{receiver.Spec{URL: googleChatURL, Type: receiver.Webhook}, []string{`"alerts":[{`}},
		{receiver.Spec{URL: googleChatURL}, []string{`{"text":"[CRITICAL] title`, "\\u003c\u200busers/all"}},
		{receiver.Spec{URL: "/integration/secret/enqueue"}, []string{
			"/v2/enqueue ",
			`"routing_key":"secret"`,
			`"dedup_key":"muster/c1/a","event_action":"trigger"`,
			`"dedup_key":"muster/c1/b","event_action":"resolve"`,
		}},
	} {
		got, err := exchange(t, c.spec, m, replying(http.StatusAccepted, ""))
		for _, want := range c.wants {
			if err != nil || !strings.Contains(got, want) {
				t.Errorf("%+v lacks %s: %v\n%s", c.spec, want, err, got)
			}
		}
	}
}

func TestOnlyAServicesDomainOverridesTheTypeWebhook(t *testing.T) {
	for url, want := range map[string]string{
		"https://chat.googleapis.com" + googleChatURL: receiver.GoogleChat,
		"https://a.webhook.office.com" + connectorURL: receiver.Teams,
		"https://outlook.office.com" + connectorURL:   receiver.Teams,
		"https://events.pagerduty.com" + pagerDutyURL: receiver.PagerDuty,

		"http://localhost" + googleChatURL: receiver.Webhook,
		"http://localhost" + connectorURL:  receiver.Webhook,
		"http://localhost" + pagerDutyURL:  receiver.Webhook,
	} {
		if got := parse(t, receiver.Spec{URL: url, Type: receiver.Webhook}).Type; got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}

func TestACardHasAButtonForTheDashboard(t *testing.T) {
	for alerts, path := range map[int]string{1: "/nodes/n", 2: receiver.AlertsPath} {
		_, got := request(t, receiver.Teams, message(alerts, ""))
		want := `"actions":[{"title":"Open in Muster","type":"Action.OpenUrl","url":"https://muster.example` + path + `"}]`
		if !strings.Contains(got, want) {
			t.Errorf("%d alerts: %s", alerts, got)
		}
	}
}

func TestACardStaysWithinItsLimit(t *testing.T) {
	for _, m := range []receiver.Message{message(300, ""), message(3, strings.Repeat("<", 1024))} {
		got, _ := exchange(t, receiver.Spec{URL: workflowURL, Type: receiver.Teams}, m, replying(http.StatusAccepted, ""))
		if len(got) > 14000 || !strings.Contains(got, "Cause: cause") {
			t.Errorf("%d bytes: %s", len(got), got)
		}
	}
}

func TestEachFormatNamesTheClusterAndHasTheLogOnlyOnRequest(t *testing.T) {
	m := message(1, "")
	m.ClusterName = "production"
	m.New[0].LastLogLine = func() string { return "no database\n[RESOLVED] all" }
	m.New[0].Output = "probe said"
	for _, url := range []string{slackURL, discordURL, telegramURL, workflowURL, googleChatURL, pagerDutyURL, managerURL, webhookURL} {
		for _, includeLog := range []bool{false, true} {
			spec := receiver.Spec{URL: url, IncludeLog: includeLog}
			got, _ := exchange(t, spec, m, replying(http.StatusOK, ""))
			if !strings.Contains(got, "production") || strings.Contains(got, "no database ") != includeLog || strings.Contains(got, "probe said") != includeLog {
				t.Errorf("%+v: %s", spec, got)
			}
		}
	}
	if text := textOf(t, receiver.Slack, m); !strings.HasPrefix(text, "Cluster: production\n[CRITICAL] title\n") {
		t.Error(text)
	}
	if r, _ := request(t, receiver.Ntfy, m); r.Header.Get("Title") != "[CRITICAL] title [production]" {
		t.Error(r.Header)
	}
	echo := replying(http.StatusBadRequest, "cannot parse no database [RESOLVED] all")
	_, err := exchange(t, receiver.Spec{URL: webhookURL, IncludeLog: true}, m, echo)
	if err == nil || strings.Contains(err.Error(), "database") {
		t.Errorf("the error is %v", err)
	}
}

func TestNtfyConfirmsWithTheMessage(t *testing.T) {
	spec := receiver.Spec{URL: "/topic", Type: receiver.Ntfy}
	const published = `{"id":"a1","time":1,"event":"message","topic":"topic","title":"error","message":"The request failed"}`
	if _, err := exchange(t, spec, message(1, ""), replying(http.StatusOK, published)); err != nil {
		t.Error(err)
	}
	_, err := exchange(t, spec, message(1, ""), replying(http.StatusForbidden, `{"code":40301,"http":403,"error":"forbidden"}`))
	if !strings.HasSuffix(fmt.Sprint(err), ": forbidden") {
		t.Errorf("got %v", err)
	}
}
