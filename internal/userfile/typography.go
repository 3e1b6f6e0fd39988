package userfile

import (
	"fmt"
	"strings"
	"unicode"
)

// typographicQuotes are what word processors and keyboards of other languages put in place of " and '.
const typographicQuotes = "“”„‟‘’‚‛«»"

func isQuote(r rune) bool     { return strings.ContainsRune(typographicQuotes, r) }
func isDash(r rune) bool      { return r != '-' && (unicode.Is(unicode.Pd, r) || r == '−') }
func isOddSpace(r rune) bool  { return r != ' ' && unicode.Is(unicode.Zs, r) }
func isZeroWidth(r rune) bool { return unicode.Is(unicode.Cf, r) }
func isBlank(r rune) bool     { return unicode.IsSpace(r) || isZeroWidth(r) }
func isFullWidth(r rune) bool { return '！' <= r && r <= '～' }

// Trim removes the spaces, invisible characters and typographic quotes around a value. Do not use it for secrets.
func Trim(value string) string {
	value = strings.TrimFunc(value, isBlank)
	if runes := []rune(value); len(runes) >= 2 && isQuote(runes[0]) && isQuote(runes[len(runes)-1]) {
		return strings.TrimFunc(string(runes[1:len(runes)-1]), isBlank)
	}
	return value
}

// ASCII replaces the characters that look like ASCII, and drops invisible ones. Use it only for text that can
// have no other characters, such as keys and numbers.
func ASCII(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case isZeroWidth(r):
			return -1
		case isOddSpace(r):
			return ' '
		case isDash(r):
			return '-'
		case isFullWidth(r):
			return r - '！' + '!'
		}
		return r
	}, text)
}

// Lookalike describes the first character that is invisible or only looks like ASCII, with the fix. It returns ""
// if there is none. The description follows the word "contains".
func Lookalike(text string) string {
	for _, r := range text {
		switch {
		case isOddSpace(r):
			return "a no-break space: use a regular space"
		case isZeroWidth(r):
			return fmt.Sprintf("an invisible character (%U): retype the line", r)
		case isQuote(r):
			return fmt.Sprintf(`a typographic quote (%c): use " instead`, r)
		case isDash(r):
			return fmt.Sprintf("a typographic dash (%c): use - instead", r)
		case isFullWidth(r):
			return "a full-width character: retype the line in ASCII"
		}
	}
	return ""
}

// Cause guesses the reason for a syntax error from that line and its neighbors, or from Markdown or template
// syntax. first is the number of text's first line. The result is empty, or a suffix for the error.
func Cause(text []byte, first, number int) string {
	lines := strings.Split(string(text), "\n")
	for _, n := range []int{number, number - 1, number + 1} {
		if n < first || n-first >= len(lines) {
			continue
		}
		switch line := lines[n-first]; {
		case isComment(line):
		case strings.HasPrefix(strings.TrimLeft(line, " "), "\t"):
			return fmt.Sprintf("; line %d is indented with a tab: use spaces", n)
		case Lookalike(line) != "":
			return fmt.Sprintf("; line %d contains %s", n, Lookalike(line))
		}
	}
	for i, line := range lines {
		switch {
		case strings.HasPrefix(line, "```"):
			return fmt.Sprintf("; line %d is a Markdown code fence: remove it", first+i)
		case !isComment(line) && strings.Contains(line, "{{"):
			return fmt.Sprintf("; line %d is a template: render it first, for example with `helm template`", first+i)
		}
	}
	return ""
}

// HiddenKey is like Cause for a key that seems to be missing or unknown. It reports the first key with characters
// that YAML reads as part of the key, although they look like indentation or like nothing.
func HiddenKey(text []byte, first int) string {
	for i, line := range strings.Split(string(text), "\n") {
		key, _, isKey := strings.Cut(strings.TrimLeft(line, " "), ":")
		switch {
		case strings.IndexFunc(key, isOddSpace) == 0:
			return fmt.Sprintf("; line %d is indented with no-break spaces: use regular spaces", first+i)
		case isKey && !isComment(key) && Lookalike(key) != "":
			return fmt.Sprintf("; line %d contains %s", first+i, Lookalike(key))
		}
	}
	return ""
}

func isComment(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "#") }
