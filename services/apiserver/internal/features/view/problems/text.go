package problems

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"
)

// The limits of texts, in bytes.
const (
	maxText = 1024
	// maxQuote is for a message within a text.
	maxQuote = 400
)

// shorten limits a text to limit bytes of valid UTF-8.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return strings.ToValidUTF8(text, "")
	}
	return strings.ToValidUTF8(text[:limit-len("…")], "") + "…"
}

// quote prepares the message of another component for the end of a sentence.
func quote(message string) string {
	message = strings.Join(strings.Fields(shorten(message, maxQuote)), " ")
	message = cmp.Or(message, "no reason was reported")
	return strings.TrimRight(message, ".:") + "."
}

// sentence turns the message of another component into a sentence.
func sentence(message string) string {
	message = quote(message)
	if first, _, _ := strings.Cut(message, " "); strings.Trim(first, "abcdefghijklmnopqrstuvwxyz") != "" {
		return message // It begins with a name or a capital letter.
	}
	return strings.ToUpper(message[:1]) + message[1:]
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// enumerate joins the first few names.
func enumerate(names []string) string {
	const shown = 4
	if len(names) > shown+1 {
		names = append(names[:shown:shown], fmt.Sprintf("%d more", len(names)-shown))
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// shell formats a command with quoted arguments. It returns no command if an argument is too long, has control
// characters, or would be read as a flag.
func shell(format string, arguments ...string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:"
	quoted := make([]any, len(arguments))
	for i, a := range arguments {
		if a == "" || a[0] == '-' || len(a) > maxQuote || strings.ContainsFunc(a, func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) }) {
			return ""
		}
		if quoted[i] = a; strings.Trim(a, plain) != "" {
			quoted[i] = "'" + strings.ReplaceAll(a, "'", `'\''`) + "'"
		}
	}
	return fmt.Sprintf(format, quoted...)
}

// command returns a command about an object, such as "kubectl edit deployment/web -n shop".
func (r ref) command(prefix string) string {
	word := r.kind.resource
	if _, group, _ := strings.Cut(word, "."); !strings.Contains(group, ".") || r.kind == ingresses || r.kind == httpRoutes {
		word = strings.ToLower(r.kind.name)
	}
	if r.namespace == "" {
		return shell(prefix+" %s", word+"/"+r.name)
	}
	return shell(prefix+" %s -n %s", word+"/"+r.name, r.namespace)
}

func (r ref) describe() string { return r.command("kubectl describe") }

// edit returns the command that changes an object. Most fields of pods and Jobs are immutable.
func (r ref) edit() string {
	if r.kind == pods || r.kind == jobs {
		return r.describe()
	}
	return r.command("kubectl edit")
}

// explain returns the command that diagnoses a pod, a Service or a route.
func (r ref) explain() string {
	return shell("muster explain %s %s -n %s", strings.ToLower(r.kind.name), r.name, r.namespace)
}

// between returns the text between two markers, or "".
func between(text, before, after string) string {
	_, rest, _ := strings.Cut(text, before)
	if found, _, ok := strings.Cut(rest, after); ok {
		return found
	}
	return ""
}
