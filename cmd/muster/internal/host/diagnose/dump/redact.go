package dump

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"
)

// redacted replaces removed text.
const redacted = "[redacted]"

var (
	// externalText matches the point after which text comes from a webhook, a policy or a container runtime.
	externalText = regexp.MustCompile(`denied (the )?request|(Invalid|Unsupported|Duplicate) value|container process|-----BEGIN`)
	// namePrefix matches the words after which a quoted string is a name or a network error.
	namePrefix = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(\b(pod|node|server|namespace|service|serviceaccount|secret|configmap|volume|claim|persistentvolumeclaim|` +
			`persistentvolume|deployment|replicaset|job|lease|image|reference|container|user|resource|group|webhook|certificate of|get|head|post|put)s?|` +
			`\.(apps|batch|k8s\.io)|desc =) $`)
	})
	// address matches a URL, whose user info and query can contain credentials.
	address = regexp.MustCompile(`(\w://)(?:[^/\s]*@)?([^\s?#"]*)(?:[?#][^\s"]*)?`)
	// longWord matches words long enough to be a token or key, and nameLike the parts of names and IDs.
	longWord = regexp.MustCompile(`[A-Za-z0-9+/_-]{20,}`)
	nameLike = regexp.MustCompile(`^([a-z0-9]*|[a-z]*([A-Z]{1,5}[a-z]{2,}|To|Of|In|Is|By|On)+[A-Z]{0,5}[0-9]{0,3}|[A-Z]{1,12}|[0-9]+T[0-9]+Z?)$`)
	// token matches a join token or a JWT.
	token = regexp.MustCompile(`\b(muster1\.|eyJ)[\w.-]+`)
)

// redact removes possible secrets from a message. Errors quote their input, so quoted text is removed unless
// the preceding word marks it as a name. Long words are kept only if they look like names.
func redact(text string) string {
	if at := externalText.FindStringIndex(text); at != nil && at[1] < len(text) {
		text = text[:at[1]] + " " + redacted
	}
	text = token.ReplaceAllLiteralString(withoutQuoted(text), redacted)
	return longWord.ReplaceAllStringFunc(address.ReplaceAllString(text, "$1$2"), func(word string) string {
		for part := range strings.FieldsFuncSeq(word, func(r rune) bool { return strings.ContainsRune("+/_-", r) }) {
			if !nameLike.MatchString(part) {
				return redacted
			}
		}
		return word
	})
}

// maxPrefixLen exceeds the length of any word in namePrefix.
const maxPrefixLen = 32

func withoutQuoted(text string) string {
	var out strings.Builder
	for {
		at := strings.IndexByte(text, '"')
		if at < 0 {
			return out.String() + text
		}
		before := text[:at]
		out.WriteString(before)
		quoted, err := strconv.QuotedPrefix(text[at:])
		if err != nil { // unterminated quote
			return out.String() + redacted
		}
		if inner, err := strconv.Unquote(quoted); err == nil && namePrefix().MatchString(before[max(0, at-maxPrefixLen):]) {
			out.WriteString(strconv.Quote(withoutQuoted(inner)))
		} else {
			out.WriteString(redacted)
		}
		text = text[at+len(quoted):]
	}
}

// maxSummaryLine is in characters.
const maxSummaryLine = 300

// oneLine shortens text and strips control characters, so that another machine cannot inject terminal escapes.
func oneLine(text string) string {
	line := []rune(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " "))
	if len(line) > maxSummaryLine {
		line = append(line[:maxSummaryLine], '…')
	}
	return string(line)
}
