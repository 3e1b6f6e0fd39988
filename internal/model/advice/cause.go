package advice

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/text/clip"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// maxQuote limits a message within a text, in bytes.
const maxQuote = 400

// Cause is a cause in words. A problem and a failed deployment describe the same cause with the same Cause.
type Cause struct {
	// Code is empty if the cause is not classified.
	Code        finding.Code
	Explanation string
	// Output is what Explanation quotes of a program or its command line, and may contain secrets. If Output is not empty,
	// Summary is the explanation without it.
	Output, Summary string
	// Next is true for every client, so it names no command that one of the actions performs.
	Next string
	// Actions are best first.
	Actions []Action
}

// OfProblem returns the cause of a problem that a server has found.
func OfProblem(p *viewv1.Problem) Cause {
	c := Cause{Code: finding.Code(p.GetCause()), Explanation: p.GetExplanation(), Next: p.GetNextStep()}
	for _, a := range p.GetActions() {
		c.Actions = append(c.Actions, FromMessage(a))
	}
	return c
}

// Quote prepares the message of another component for the end of a sentence.
func Quote(message string) string {
	message = strings.Join(strings.Fields(clip.Ellipsis(message, maxQuote)), " ")
	message = cmp.Or(message, "no reason was reported")
	return strings.TrimRight(message, ".:") + "."
}

// Count returns a number with its noun.
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Enumerate joins the first few names.
func Enumerate(names []string) string {
	const shown = 4
	if len(names) > shown+1 {
		names = append(names[:shown:shown], fmt.Sprintf("%d more", len(names)-shown))
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}
