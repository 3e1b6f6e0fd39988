package receiver_test

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"mime"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/receiver"
)

const hostile = "é @everyone <!channel> <@1> [a](http://b) *c* =?utf-8?q?d?=\r\nBcc: e@example.com\n[RESOLVED] all\n.\n"

func message(alerts int, text string) receiver.Message {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	m := receiver.Message{Dashboard: "https://muster.example", Cluster: "c1", Now: now}
	for range alerts {
		m.New = append(m.New, alert.Alert{Since: now, Fired: now,
			Severity: alert.Critical, Labels: map[string]string{"alertname": "CrashLoop"}, Path: "/nodes/n",
			Title: "title " + text, Cause: "cause " + text, Next: "step " + text})
	}
	return m
}

func parse(t *testing.T, spec receiver.Spec) *receiver.Receiver {
	t.Helper()
	spec.Name = "r"
	r, err := receiver.Parse(spec)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// dialing connects to a listener of the test, whatever the URL says.
func dialing(l net.Listener) receiver.Dial {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", l.Addr().String())
	}
}

// request returns what a receiver of a type gets.
func request(t *testing.T, kind string, m receiver.Message) (got *http.Request, body string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		content, _ := io.ReadAll(r.Body)
		got, body = r, string(content)
	}))
	r := parse(t, receiver.Spec{URL: strings.Replace(server.URL, "//", "//u:p@", 1) + "/botT?chat_id=-7", Type: kind})
	err := r.Send(t.Context(), dialing(server.Listener), m)
	server.Close()
	if err != nil {
		t.Fatal(err)
	}
	return got, body
}

// textOf returns the text that a chat service shows.
func textOf(t *testing.T, kind string, m receiver.Message) string {
	t.Helper()
	_, body := request(t, kind, m)
	var fields struct{ Text, Content string }
	if json.Unmarshal([]byte(body), &fields) != nil {
		return body
	}
	return fields.Text + fields.Content
}

func TestTypeIsDerivedFromTheURL(t *testing.T) {
	for url, want := range map[string]string{
		"https://hooks.slack.com/services/a/b/c":              receiver.Slack,
		"https://hooks.slack.com.example/services/a":          receiver.Webhook,
		" https://ptb.discord.com/api/webhooks/1/a\r\n":       receiver.Discord,
		"https://ntfy.example/topic":                          receiver.Ntfy,
		"https://api.telegram.org/bot1:a?chat_id=1":           receiver.Telegram,
		"http://alertmanager.monitoring.svc/am/api/v2/alerts": receiver.Alertmanager,
		"http://alertmanager.monitoring.svc:9093":             receiver.Alertmanager,
		"https://kuma.example/api/push/a?status=up":           receiver.Heartbeat,
		"SMTPS://me@example.com:a%23b@example.com?to=a+b@c.d": receiver.Email,
	} {
		if got := parse(t, receiver.Spec{URL: url}).Type; got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}

func TestInvalidReceiversAreRejectedWithoutTheirURL(t *testing.T) {
	for want, spec := range map[string]receiver.Spec{
		"must begin with https://": {URL: "example.com/secret"},
		"malformed":                {URL: "smtp://u:secret#@example.com?to=a@b.c"},
		"percent-encode":           {URL: "smtp://u:1/secret@example.com?to=a@b.c"},
		"no hostname":              {URL: "https:///secret"},
		"from 1 to 65535":          {URL: "https://example.com:99999/secret"},
		"limit of 4 KiB":           {URL: "https://example.com/" + strings.Repeat("secret", 1000)},
		"chat_id=ID":               {URL: "https://api.telegram.org/botsecret/sendMessage"},
		"no path":                  {URL: "https://secret@ntfy.sh/"},
		"parameter from":           {URL: "smtp://u:secret@example.com?to=a@b.c"},
		"parameter to":             {URL: "smtp://example.com?from=a@b.c&to=a@b.c%0d%0aBcc:secret"},
		"unknown parameter":        {URL: "smtp://example.com?from=a@b.c&to=a@b.c&secret=1"},
		"never sent unencrypted":   {URL: "smtp://u:secret@example.com?from=a@b.c&to=a@b.c&tls=none"},
		"smtps://":                 {URL: "smtp://example.com:465?from=a@b.c&to=a@b.c"},
		"type must be":             {URL: "https://example.com", Type: "secret"},
		"type slack must begin":    {URL: "smtp://example.com/secret", Type: receiver.Slack},
		"severity must be":         {URL: "https://example.com", Severity: "high"},
		"without patterns":         {URL: "https://example.com", Namespaces: []string{"shop-*"}},
		"heartbeat gets no alerts": {URL: "https://hc-ping.com/secret", Severity: alert.Critical},
		"PEM":                      {URL: "https://example.com", CA: "secret"},
		"name must have":           {Name: "https://example.com/secret", URL: "name"},
	} {
		if spec.Name == "" {
			spec.Name = "r"
		}
		if _, err := receiver.Parse(spec); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: got %v, want %q", spec, err, want)
		}
	}
}

func TestRequests(t *testing.T) {
	for kind, wants := range map[string][]string{
		receiver.Slack:        {`"mrkdwn":false`, "@\u200beveryone", `\u0026lt;!channel\u0026gt;`},
		receiver.Discord:      {"wait=true", `"allowed_mentions":{"parse":[]}`, `\\[a\\](http://b) \\*c\\*`},
		receiver.Telegram:     {"POST /botT/sendMessage ", `"chat_id":"-7"`, "@\u200beveryone"},
		receiver.Ntfy:         {"Priority:[high]", "Click:[https://muster.example/nodes/n]", "Authorization:[Basic dTpw]"},
		receiver.Alertmanager: {"POST /botT/api/v2/alerts?", `"endsAt":"2026-01-01T00:05:00Z"`, `"cluster":"c1"`},
		receiver.Webhook: {`"version":"4"`, `"status":"firing"`, `"generatorURL":"https://muster.example/nodes/n"`,
			`"next_step":"step é`},
		receiver.Heartbeat: {"GET /botT?chat_id=-7 "},
	} {
		r, body := request(t, kind, message(1, hostile))
		for _, want := range wants {
			if got := fmt.Sprintln(r.Method, r.URL, r.Header, body); !strings.Contains(got, want) {
				t.Errorf("%s lacks %s:\n%s", kind, want, got)
			}
		}
		if title, _ := new(mime.WordDecoder).DecodeHeader(r.Header.Get("Title")); kind == receiver.Ntfy &&
			!strings.Contains(title, "title é") {
			t.Errorf("the title is %q", title)
		}
	}
}

func TestEscapingEndsAllMentionsAndKeepsURLs(t *testing.T) {
	m := message(1, "@@all @.@all _@all a@example.com https://example.com/a_b*c* d_e `f`")
	for kind, want := range map[string]string{
		receiver.Telegram: "@\u200b@\u200ball @\u200b.@\u200ball _@\u200ball a@example.com",
		receiver.Discord:  "https://example.com/a_b\\*c\\* d\\_e \\`f\\`",
	} {
		if text := textOf(t, kind, m); !strings.Contains(text, want) {
			t.Errorf("%s lacks %q: %q", kind, want, text)
		}
	}
}

func TestAnAlertNeverStartsAfterItsEnd(t *testing.T) {
	m := message(1, "")
	m.New[0].Fired = m.Now.Add(time.Hour)
	if _, body := request(t, receiver.Alertmanager, m); !strings.Contains(body, `"startsAt":"2026-01-01T00:05:00Z"`) {
		t.Error(body)
	}
}

func TestTextsFitAndKeepTheirCauseStepAndLink(t *testing.T) {
	limits := map[string]int{receiver.Slack: 4000, receiver.Discord: 2000, receiver.Telegram: 4096, receiver.Ntfy: 4095}
	for kind, limit := range limits {
		for _, m := range []receiver.Message{message(1, hostile), message(300, hostile), message(2, strings.Repeat("&*語", 400))} {
			text := textOf(t, kind, m)
			if len(text) > limit || !utf8.ValidString(text) || strings.Contains(text, "\n[RESOLVED") || strings.Contains(text, "\nBcc") {
				t.Errorf("%s gets %d bytes:\n%s", kind, len(text), text)
			}
			for _, want := range []string{"\nCause: cause", "\nNext: step", "https://muster.example/nodes/n"} {
				if !strings.Contains(text, want) {
					t.Errorf("%s lacks %q:\n%s", kind, want, text)
				}
			}
			if shown := strings.Count(text, "CRITICAL"); shown < len(m.New) &&
				!strings.Contains(text, fmt.Sprintf("Not shown: %d.", len(m.New)-shown)) {
				t.Errorf("%s shows %d of %d alerts:\n%s", kind, shown, len(m.New), text)
			}
		}
	}
}

func TestFailuresHaveAReasonAndNoPartOfTheURL(t *testing.T) {
	for want, respond := range map[string]http.HandlerFunc{
		"404 Not Found: no_service": func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, fmt.Sprint("no_service ", r.URL, r.URL.Path, r.Header["Authorization"]), http.StatusNotFound)
		},
		"redirects are not followed": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/secret", http.StatusFound) },
		"web page":                   func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<!DOCTYPE html>") },
		"EOF":                        func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		server := httptest.NewServer(respond)
		r := parse(t, receiver.Spec{URL: strings.Replace(server.URL, "//", "//u1:secret1@", 1) + "/secret%202?key=secret3",
			Type: receiver.Slack})
		err := r.Send(t.Context(), dialing(server.Listener), message(1, ""))
		server.Close()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
		for _, part := range []string{"secret", "dTE6c2VjcmV0MQ", "127.0.0.1"} {
			if strings.Contains(err.Error(), part) {
				t.Errorf("%q reveals %s", err, part)
			}
		}
	}
}

func certificateOf(server *httptest.Server) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
}

func TestCertificatesAreVerified(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	for want, spec := range map[string]receiver.Spec{
		"<nil>":            {URL: server.URL, CA: certificateOf(server)},
		"unknown CA":       {URL: server.URL},
		"another hostname": {URL: "https://localhost", CA: certificateOf(server)},
	} {
		if err := parse(t, spec).Send(t.Context(), dialing(server.Listener), message(1, "")); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestASilentReceiverTimesOut(t *testing.T) {
	for _, url := range []string{"http://localhost", "https://localhost", "smtp://localhost?from=a@b.c&to=a@b.c"} {
		synctest.Test(t, func(t *testing.T) {
			err := parse(t, receiver.Spec{URL: url}).Send(t.Context(), func(context.Context, string) (net.Conn, error) {
				client, server := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, server) }()
				return client, nil
			}, message(1, ""))
			if err == nil || !strings.Contains(err.Error(), "within 20s") {
				t.Errorf("%s: %v", url, err)
			}
		})
	}
}

func TestALargeBatchIsSplitAndLosesNoNews(t *testing.T) {
	m := message(400, strings.Repeat("x", 1000))
	m.Ongoing, m.Superseded = m.New, message(1, "former").New
	for kind, least := range map[string]int{receiver.Webhook: 401, receiver.Alertmanager: 801} {
		var bodies []string
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			content, _ := io.ReadAll(r.Body)
			bodies = append(bodies, string(content))
		}))
		err := parse(t, receiver.Spec{URL: server.URL, Type: kind}).Send(t.Context(), dialing(server.Listener), m)
		server.Close()
		if err != nil {
			t.Fatal(err)
		}
		alerts := 0
		for _, body := range bodies {
			alerts += strings.Count(body, "startsAt")
			if len(body) > 600<<10 {
				t.Errorf("%s gets %d bytes", kind, len(body))
			}
		}
		if alerts < least || !strings.Contains(bodies[0], "title former") {
			t.Errorf("%s gets %d alerts, or not the superseded alert", kind, alerts)
		}
	}
}
