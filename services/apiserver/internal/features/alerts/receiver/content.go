package receiver

import (
	"encoding/json"
	"mime"
	"net/http"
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
	c := content{method: http.MethodPost, url: r.url.String(), header: http.Header{"Content-Type": {"application/json"}}}
	var bodies []any
	switch r.Type {
	case Heartbeat:
		return []content{{method: http.MethodGet, url: c.url, header: http.Header{}}}
	case Ntfy:
		c.header, c.body = ntfyHeader(m), []byte(m.text(styleOf(Ntfy)))
		return []content{c}
	case Slack:
		bodies = []any{object{"text": m.text(styleOf(Slack)), "mrkdwn": false, "unfurl_links": false, "unfurl_media": false}}
	case Discord:
		// Without wait, Discord reports success before it has stored the message.
		target, query := *r.url, r.url.Query()
		query.Set("wait", "true")
		target.RawQuery = query.Encode()
		c.url = target.String()
		mentions := object{"parse": []string{}}
		bodies = []any{object{"content": m.text(styleOf(Discord)), "allowed_mentions": mentions, "flags": suppressEmbeds}}
	case Telegram:
		fields := object{"disable_web_page_preview": true}
		for name, values := range r.url.Query() {
			fields[name] = values[0]
		}
		fields["text"], bodies = m.text(styleOf(Telegram)), []any{fields}
		delete(fields, "parse_mode")
		target := *r.url
		target.RawQuery = ""
		c.url = target.String()
	case Alertmanager:
		bodies = m.postable()
	default:
		bodies = m.webhooks(r.Name)
	}
	for _, body := range bodies {
		c.body, _ = json.Marshal(body) // These types can be encoded.
		all = append(all, c)
	}
	return all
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
