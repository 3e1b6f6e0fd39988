package diagnosis

import (
	"strings"

	"github.com/musterhq/muster/internal/model/advice"
)

// The limits of texts, in bytes.
const (
	maxText = 1024
	// maxQuote is for a message within a text.
	maxQuote = 400
)

// quote prepares the message of another component for the end of a sentence.
func quote(message string) string { return advice.Quote(message) }

// sentence turns the message of another component into a sentence.
func sentence(message string) string {
	message = quote(message)
	if first, _, _ := strings.Cut(message, " "); strings.Trim(first, "abcdefghijklmnopqrstuvwxyz") != "" {
		return message // It begins with a name or a capital letter.
	}
	return strings.ToUpper(message[:1]) + message[1:]
}

func count(n int, noun string) string { return advice.Count(n, noun) }

// enumerate joins the first few names.
func enumerate(names []string) string { return advice.Enumerate(names) }
