package receiver

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

const (
	// AlertsPath is the dashboard's list of alerts.
	AlertsPath = "/alerts"
	// footerRoom is the bytes that a text leaves for its last lines.
	footerRoom = 400
	// The limits of a subject and of a line in a message, in bytes before escaping.
	maxSubject     = 200
	maxClusterName = 80
	maxLine        = 1024
	minLine        = 16

	linkLabel = "Link: "
)

// mention matches what chat services turn into a notification of a user or a channel.
var mention = regexp.MustCompile(`(\B|_)@`)

// markdown matches a URL, in which Discord would show backslashes, or else one character of its markup.
var markdown = regexp.MustCompile(`(^| )https?://[\w.~:/?#%&=+-]+|[\\*_~|<>\[\]\x60]`)

func escapeMarkdown(text string) string {
	return markdown.ReplaceAllStringFunc(text, func(match string) string {
		if len(match) > 1 {
			return match
		}
		return `\` + match
	})
}

// style is how a service takes text.
type style struct {
	// limit is in bytes, of which no service counts more characters.
	limit int
	// escape makes a line of users' text literal.
	escape func(string) string
	// link is the format of a URL.
	link string
}

func plainStyle(limit int) style { return style{limit, strings.Clone, "%s"} }

func styleOf(name string) style {
	t, _ := TypeNamed(name)
	return t.style
}

// unmention ends each mention with a zero-width space.
func unmention(text string) string { return mention.ReplaceAllString(text, "${0}\u200b") }

func escapeSlack(text string) string {
	entities := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "](", "]\u200b(") // The last is for Mattermost.
	return entities.Replace(unmention(text))
}

// subject summarizes a message in one line.
func (m Message) subject() string {
	all := slices.Concat(m.New, m.Resolved)
	subject := alert.Line(headline(all[0]), maxSubject)
	if len(all) > 1 {
		subject += fmt.Sprintf(", and %d more", len(all)-1)
	}
	return m.withCluster(subject)
}

func headline(a alert.Alert) string {
	label := a.Severity
	if !a.Firing() {
		label = a.State()
	}
	headline := "[" + strings.ToUpper(label) + "] " + a.Title
	if a.Namespace != "" {
		headline += " (namespace " + a.Namespace + ")"
	}
	if update := a.Update(); update != "" && a.Firing() {
		headline += ": " + update
	}
	return headline
}

// text returns a message for people. If it is too long, the later alerts have only their headlines, and then are only
// counted. Each line begins with a fixed label, so that no user's text can pass for another alert.
func (m Message) text(s style) string {
	var text strings.Builder
	if m.ClusterName != "" {
		text.WriteString("Cluster: " + s.escape(alert.Line(m.ClusterName, maxClusterName)) + "\n")
	}
	all := slices.Concat(m.New, m.Resolved)
	room := s.limit - footerRoom
	shown := 0
	detailed := true
	for i, a := range all {
		entry := m.entry(a, s, maxLine)
		for width := maxLine / 2; i == 0 && text.Len()+len(entry) >= room && width >= minLine; width /= 2 {
			entry = m.entry(a, s, width)
		}
		// Details leave a part of the room to the headlines of the other alerts.
		reserved := min(100*(len(all)-i-1), s.limit/4)
		if i > 0 && text.Len()+len(entry) > room-reserved {
			detailed = false
		}
		if !detailed {
			entry, _, _ = strings.Cut(entry, "\n")
		}
		if text.Len()+len(entry) > room {
			break
		}
		text.WriteString(entry + "\n")
		shown++
	}
	var counts []string
	if shown < len(all) {
		counts = append(counts, fmt.Sprintf("Not shown: %d.", len(all)-shown))
	}
	if ongoing := slices.DeleteFunc(slices.Clone(m.Ongoing), alert.Alert.Merged); len(ongoing) > 0 {
		counts = append(counts, fmt.Sprintf("Still firing: %d.", len(ongoing)))
	}
	if len(counts) > 0 || !detailed {
		where := "muster alerts list"
		if m.Dashboard != "" {
			where = fmt.Sprintf(s.link, m.link(AlertsPath))
		}
		text.WriteString(strings.Join(append(counts, "All alerts: "+where), " "))
	}
	return strings.TrimSpace(text.String())
}

// entry describes an alert in lines of at most width bytes.
func (m Message) entry(a alert.Alert, s style, width int) (entry string) {
	line := func(label, text string) {
		if text != "" {
			entry += label + s.escape(alert.Line(text, width)) + "\n"
		}
	}
	line("", headline(a))
	line("Cause: ", a.Cause)
	if a.Firing() {
		line(outputLabel, m.outputs[a.ID])
		line(logLabel, m.logs[a.ID])
		line("Affects: ", a.Affects)
		line("Next: ", a.Next)
		if len(a.Command) <= width { // A part of a command may do something else.
			line("Run: ", a.Command)
		}
		line("Since: ", instant.Format(a.Began().UTC()))
	} else {
		line("Lasted: ", duration.HumanDuration(max(a.Cleared.Sub(a.Began()), 0)))
	}
	if m.Dashboard != "" {
		entry += linkLabel + fmt.Sprintf(s.link, m.link(a.Path)) + "\n"
	}
	return entry
}
