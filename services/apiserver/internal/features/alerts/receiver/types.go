package receiver

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// The types of receivers.
const (
	Email        = "email"
	Slack        = "slack"
	Discord      = "discord"
	Teams        = "teams"
	GoogleChat   = "googlechat"
	Ntfy         = "ntfy"
	Telegram     = "telegram"
	PagerDuty    = "pagerduty"
	Webhook      = "webhook"
	Alertmanager = "alertmanager"
	// Heartbeat gets no alerts. It is requested regularly, and its service raises an alarm when the requests stop.
	Heartbeat = "heartbeat"
)

const uuid = `[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}`

// The paths of the services' URLs. They also identify a service that is self-hosted or behind a proxy.
var (
	slackPath        = regexp.MustCompile(`/services/T\w*/B\w*/[\w-]+$`)
	mattermostPath   = regexp.MustCompile(`/hooks/[a-z0-9]{26}$`)
	rocketChatPath   = regexp.MustCompile(`/hooks/[a-zA-Z0-9]{17,24}/[\w-]{32,}$`)
	discordPath      = regexp.MustCompile(`/api(/v\d+)?/webhooks/\d+/[\w-]+$`)
	discordSlackPath = regexp.MustCompile(`/api(/v\d+)?/webhooks/\d+/[\w-]+/slack$`)
	telegramPath     = regexp.MustCompile(`/bot(\d+:[\w-]+(/sendMessage)?|[^/]+/sendMessage)$`)
	workflowPath     = regexp.MustCompile(`/workflows/[^/]+/triggers/[^/]+/paths/invoke$`)
	connectorPath    = regexp.MustCompile(`(?i)/webhook(b2)?/[^/]+/IncomingWebhook/`)
	googleChatPath   = regexp.MustCompile(`/v1/spaces/[^/]+/messages$`)
	pagerDutyPath    = regexp.MustCompile(`/(?:v2|integration/(\w+))/enqueue$`)
	healthchecksPath = regexp.MustCompile(`/ping/(` + uuid + `|[\w-]{22}/[\w-]+)$`)
	uptimeKumaPath   = regexp.MustCompile(`/api/push/\w+$`)
	// pingPath matches all paths of Healthchecks and Uptime Kuma, but also those of some webhooks.
	pingPath = regexp.MustCompile(`/api/push/|/ping/|^/` + uuid + `$`)
)

// Type has all that depends on a receiver's type. The command's help and the dashboard's choices are generated from it.
type Type struct {
	// Name is the value of --type, and Title is the service's name.
	Name, Title string
	// Example is the form of the URL, and Hint follows it in the help.
	Example, Hint string
	// IsProgram is true if the service shows no message for each request.
	IsProgram bool

	// isCertain matches the URLs that can belong only to the service, and isLikely those that its paths suggest.
	isCertain, isLikely func(*url.URL) bool
	// rejectsWebhooks makes a certain URL override the type webhook.
	rejectsWebhooks bool
	// complete checks what the type requires of the URL, and adds what can be omitted.
	complete func(*Receiver) error

	style style
	// bodies returns the JSON values of the requests. A type without JSON has request instead, and Email has neither.
	bodies  func(*Receiver, Message) []any
	request func(*Receiver, Message) content
	// query, if set, returns the query of the requests.
	query func(*url.URL) string
	// perIncident is true if each alert has its own request. tracksIncidents is true if an alert stays open until it is resolved.
	perIncident, tracksIncidents bool

	// textFails reports whether an unknown text with status 2xx denies the delivery. By default, it does.
	textFails func(r *Receiver, body string) bool
	// fieldsFail, if set, finds the service's own failures in a JSON response with status 2xx.
	fieldsFail func(fields object, status string) bool
}

// Types returns the table of types, in the order of the help.
func Types() []Type {
	return []Type{
		{
			Name: Email, Title: "Email",
			Example: "smtp://USER:PASSWORD@HOST?from=ADDRESS&to=ADDRESS", Hint: " (or smtps://)",
			isCertain: isMail,
			complete:  (*Receiver).completeMail,
			style:     plainStyle(256 << 10),
		},
		{
			Name: Slack, Title: "Slack",
			Example: "https://hooks.slack.com/services/...", Hint: ", or a webhook of Mattermost",
			isCertain: anyOf(domain("slack.com"), pathOf(discordSlackPath)),
			isLikely:  pathOf(slackPath, mattermostPath, rocketChatPath),
			complete:  (*Receiver).requirePath,
			style:     style{4000, escapeSlack, "%s"},
			bodies:    oneBody(Message.slackMessage),
			textFails: func(r *Receiver, body string) bool {
				isOriginal := inDomain(r.url, "slack.com") || slackPath.MatchString(r.url.Path)
				return isOriginal || complaint.MatchString(body)
			},
		},
		{
			Name: Discord, Title: "Discord",
			Example:    "https://discord.com/api/webhooks/...",
			isCertain:  anyOf(domain("discord.com"), domain("discordapp.com")),
			isLikely:   pathOf(discordPath),
			complete:   (*Receiver).requirePath,
			style:      style{2000, escapeMarkdown, "<%s>"},
			bodies:     oneBody(Message.discordMessage),
			query:      waitingQuery,
			fieldsFail: func(fields object, _ string) bool { return fields["id"] == nil && fields["message"] != nil },
		},
		{
			Name: Teams, Title: "Microsoft Teams",
			Example: "https://.../workflows/.../paths/invoke?...", Hint: ", with --type teams",
			isCertain: func(u *url.URL) bool {
				isOffice := inDomain(u, "office.com") || inDomain(u, "office365.com")
				return inDomain(u, "webhook.office.com") || (isOffice && connectorPath.MatchString(trimmedPath(u)))
			},
			isLikely:        pathOf(workflowPath, connectorPath),
			rejectsWebhooks: true,
			complete:        (*Receiver).requirePath,
			style:           plainStyle(8000),
			bodies:          oneBody(Message.teamsMessage),
		},
		{
			Name: GoogleChat, Title: "Google Chat",
			Example:         "https://chat.googleapis.com/v1/spaces/...",
			isCertain:       domain("chat.googleapis.com"),
			isLikely:        pathOf(googleChatPath),
			rejectsWebhooks: true,
			complete:        (*Receiver).requirePath,
			// Mentions and links have the form <users/all> and <URL|text>.
			style:  style{4000, func(text string) string { return strings.ReplaceAll(text, "<", "<\u200b") }, "%s"},
			bodies: func(r *Receiver, m Message) []any { return []any{object{"text": m.text(r.kind.style)}} },
		},
		{
			Name: Ntfy, Title: "ntfy",
			Example:   "https://ntfy.sh/TOPIC",
			isCertain: func(u *url.URL) bool { return strings.HasPrefix(strings.ToLower(u.Hostname()), "ntfy.") },
			complete:  (*Receiver).requirePath,
			style:     plainStyle(4000), // From 4 KiB on, a message becomes an attachment.
			request:   (*Receiver).ntfyRequest,
		},
		{
			Name: Telegram, Title: "Telegram",
			Example:   "https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID",
			isCertain: domain("telegram.org"),
			isLikely:  pathOf(telegramPath),
			complete:  (*Receiver).completeTelegram,
			style:     style{4000, unmention, "%s"},
			bodies:    func(r *Receiver, m Message) []any { return []any{m.telegramMessage(r.url.Query())} },
			query:     noQuery,
		},
		{
			Name: PagerDuty, Title: "PagerDuty", IsProgram: true,
			Example: "https://events.pagerduty.com/v2/enqueue?routing_key=KEY",
			isCertain: func(u *url.URL) bool {
				return inDomain(u, "pagerduty.com") && strings.HasSuffix(trimmedPath(u), pagerDutyEventsPath) && u.Query().Has(routingKeyParameter)
			},
			isLikely: func(u *url.URL) bool {
				return pagerDutyPath.MatchString(trimmedPath(u)) || (inDomain(u, "pagerduty.com") && trimmedPath(u) == "")
			},
			rejectsWebhooks: true,
			complete:        (*Receiver).completePagerDuty,
			bodies:          func(r *Receiver, m Message) []any { return m.pagerDutyEvents(r.routingKey) },
			query:           noQuery,
			perIncident:     true,
			tracksIncidents: true,
			fieldsFail:      func(_ object, status string) bool { return status != "" },
		},
		{
			Name: Alertmanager, Title: "Alertmanager", IsProgram: true,
			Example: "http://HOST:9093/api/v2/alerts",
			isCertain: func(u *url.URL) bool {
				return strings.HasSuffix(trimmedPath(u), alertmanagerPath) || (u.Port() == "9093" && trimmedPath(u) == "")
			},
			complete:        (*Receiver).completeAlertmanager,
			bodies:          func(_ *Receiver, m Message) []any { return m.postable() },
			tracksIncidents: true,
			textFails:       complains,
		},
		{
			Name: Heartbeat, Title: "Heartbeat", IsProgram: true,
			Example: "https://hc-ping.com/UUID", Hint: ", or a push URL of Uptime Kuma",
			isCertain: func(u *url.URL) bool { return inDomain(u, "hc-ping.com") || strings.HasPrefix(u.Path, "/api/push/") },
			isLikely:  pathOf(healthchecksPath, uptimeKumaPath),
			request:   (*Receiver).ping,
			textFails: complains,
		},
		{
			Name: Webhook, Title: "Webhook",
			Example: "https://HOST/PATH", Hint: " otherwise; it gets Alertmanager's webhook format",
			bodies:          (*Receiver).webhooks,
			perIncident:     true,
			tracksIncidents: true,
			textFails:       func(*Receiver, string) bool { return false },
		},
	}
}

// TypeNamed returns an entry of the table.
func TypeNamed(name string) (Type, bool) {
	all := Types()
	i := slices.IndexFunc(all, func(t Type) bool { return t.Name == name })
	if i < 0 {
		return Type{}, false
	}
	return all[i], true
}

// TypeNames lists the types in a sentence.
func TypeNames() string {
	var names []string
	for _, t := range Types() {
		names = append(names, t.Name)
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " or " + names[last]
}
