package diagnosis

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/musterhq/muster/internal/text/clip"
)

// The limits of texts, in bytes.
const (
	maxText = 1024
	// maxQuote is for a message within a text.
	maxQuote = 400
)

// quote prepares the message of another component for the end of a sentence.
func quote(message string) string {
	message = strings.Join(strings.Fields(clip.Ellipsis(message, maxQuote)), " ")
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
