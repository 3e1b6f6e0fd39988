package receiver

import (
	"encoding/json"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

// suppressEmbeds is Discord's flag against the previews of links.
const suppressEmbeds = 1 << 2

// content is an HTTP request.
type content struct {
	method, url string
	header      http.Header
	body        []byte
}

type object = map[string]any

// contents returns the requests that deliver a message.
func (r *Receiver) contents(m Message) (all []content) {
	if r.kind.request != nil {
		return []content{r.kind.request(r, m)}
	}
	for _, body := range r.kind.bodies(r, m) {
		encoded, _ := json.Marshal(body) // These types can be encoded.
		header := http.Header{"Content-Type": {"application/json"}}
		all = append(all, content{method: http.MethodPost, url: r.target(), header: header, body: encoded})
	}
	return all
}

// target returns the URL of the requests.
func (r *Receiver) target() string {
	target := *r.url
	if r.kind.query != nil {
		target.RawQuery = r.kind.query(r.url)
	}
	return target.String()
}

// waitingQuery keeps Discord from reporting success before it has stored the message.
func waitingQuery(u *url.URL) string {
	query := u.Query()
	query.Set("wait", "true")
	return query.Encode()
}

// noQuery is for a service that takes its parameters in the body.
func noQuery(*url.URL) string { return "" }

func oneBody(format func(Message) object) func(*Receiver, Message) []any {
	return func(_ *Receiver, m Message) []any { return []any{format(m)} }
}

func (r *Receiver) ping(Message) content {
	return content{method: http.MethodGet, url: r.target(), header: http.Header{}}
}

func (r *Receiver) ntfyRequest(m Message) content {
	return content{method: http.MethodPost, url: r.target(), header: ntfyHeader(m), body: []byte(m.text(r.kind.style))}
}

func (m Message) discordMessage() object {
	mentions := object{"parse": []string{}}
	return object{"content": m.text(styleOf(Discord)), "allowed_mentions": mentions, "flags": suppressEmbeds}
}

// webhooks returns a body for each incident. A Teams workflow and Rocket.Chat accept any JSON and discard what they cannot
// show, unless a custom flow or script reads the webhook format. Their URLs therefore get the fields of both formats.
func (r *Receiver) webhooks(m Message) (bodies []any) {
	for _, incident := range m.Incidents() {
		m.Batch = incident
		body := m.webhook(r.Name)
		switch likelyType(r.url) {
		case Teams:
			maps.Copy(body, m.teamsMessage())
		case Slack:
			maps.Copy(body, m.slackMessage())
		}
		bodies = append(bodies, body)
	}
	return bodies
}

func (m Message) slackMessage() object {
	return object{"text": m.text(styleOf(Slack)), "mrkdwn": false, "unfurl_links": false, "unfurl_media": false}
}

func (m Message) telegramMessage(parameters url.Values) object {
	fields := object{"disable_web_page_preview": true}
	for name, values := range parameters {
		fields[name] = values[0]
	}
	fields["text"] = m.text(styleOf(Telegram))
	delete(fields, "parse_mode")
	return fields
}

func ntfyHeader(m Message) http.Header {
	header := http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "Title": {encodeHeader(m.subject())}}
	first := slices.Concat(m.New, m.Resolved)[0]
	if first.Firing() && first.Severity == alert.Critical {
		header.Set("Priority", "high")
	}
	if m.Dashboard != "" {
		header.Set("Click", m.link(first.Path))
	}
	return header
}

// encodeHeader encodes a line as in RFC 2047. Text that looks encoded already must not be decoded.
func encodeHeader(line string) string {
	return mime.BEncoding.Encode("utf-8", strings.ReplaceAll(line, "=?", "= ?"))
}
