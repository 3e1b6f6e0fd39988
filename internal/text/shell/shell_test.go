package shell_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/text/shell"
)

func TestShellReadsTheSameWords(t *testing.T) {
	words := []string{"", "plain", "two words", "it's", `"$HOME"`, "a;b", "*", "~", "#", "line\nbreak", `\`, "--key=a,b", "ä"}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s|' `+shell.Join(words...)).Output()
	if want := strings.Join(words, "|") + "|"; err != nil || string(out) != want {
		t.Errorf("sh printed %q (%v), want %q", out, err, want)
	}
}

func TestJoinQuotesOnlyWhatNeedsQuotes(t *testing.T) {
	const want = `'a=b' --port=80/tcp 'x y' '=z'`
	if got := shell.Join("a=b", "--port=80/tcp", "x y", "=z"); got != want {
		t.Errorf("Join = %s, want %s", got, want)
	}
}

func TestJoinQuotedQuotesEveryWord(t *testing.T) {
	const want = `'plain' '' 'it'\''s'`
	if got := shell.JoinQuoted("plain", "", "it's"); got != want {
		t.Errorf("JoinQuoted = %s, want %s", got, want)
	}
}
