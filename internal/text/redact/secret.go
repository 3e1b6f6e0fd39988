package redact

import (
	"encoding/base64"
	"net/url"
	"slices"
	"strings"
	"unicode"
)

// maxEncoded is the length up to which a value's encodings are masked too, in bytes.
const maxEncoded = 1 << 10

var (
	// assignment matches a line of an env file.
	assignment = pattern(`^(?:export\s+)?(\w+)=["']?(.*?)["']?$`)
	// credentialField matches a field of JSON, YAML, INI or a connection string.
	credentialField = pattern(`(?i)(?:pass(?:word|wd|phrase)?|secret|token|key|auth|pwd)["']?\s*[:=]\s*(?:"([^"]+)"|'([^']+)'|([^\s"',;&]+))`)
	settingName     = pattern(`(?i)(^|[_.-])(host|hostname|domain|addr|address|url|uri|dir|directory|path|file|home|tz|lang|level|env|mode)$`)
	settingValue    = pattern(`^(\w+://[\w.:-]+/?|/[/.\w:-]*|[/.\w-]+(:\d+)?)$`)
)

// commonWords are values of settings that are also the words of error messages.
var commonWords = []string{
	"container", "default", "development", "disable", "disabled", "enabled", "failed", "localhost", "production", "redacted",
	"require", "required", "warning", "0.0.0.0", "127.0.0.1",
}

// OfSecret returns the strings to mask for one entry of a Secret: the value, its lines, the credentials within it, and
// their Forms. It omits short values, common words, settings such as DB_HOST, and parts of the public names. Masking
// those would garble messages, and so reveal them.
func OfSecret(key, value string, public []string) (texts []string) {
	parts := partsOf(key, value)
	slices.Sort(parts)
	for _, part := range slices.Compact(parts) {
		isPublic := func(name string) bool { return strings.Contains(name, part) }
		switch {
		case len(part) < MinLength, slices.Contains(commonWords, strings.ToLower(part)), slices.ContainsFunc(public, isPublic):
		case len(value) > maxEncoded && !isToken(part):
			texts = append(texts, part)
		default:
			texts = append(texts, Forms(part)...)
		}
	}
	return texts
}

func partsOf(key, value string) (parts []string) {
	value = strings.TrimSpace(value)
	if isSetting(key, value) {
		return nil
	}
	if len(value) <= maxEncoded {
		parts = append(parts, value)
	}
	for line := range strings.Lines(value) {
		line = strings.TrimSpace(line)
		parts = append(parts, line)
		variable := assignment().FindStringSubmatch(line)
		if variable != nil && !isSetting(variable[1], variable[2]) {
			parts = append(parts, variable[2])
		}
	}
	for _, field := range credentialField().FindAllStringSubmatch(value, -1) {
		parts = append(parts, field[1:]...)
		parts = append(parts, passwordOf(field[1]))
	}
	for _, login := range urlPassword().FindAllStringSubmatch(value, -1) {
		decoded, _ := url.PathUnescape(login[2]) // The empty result of an error is too short to be masked.
		parts = append(parts, login[2], decoded)
	}
	return append(parts, tokensIn(value)...)
}

// passwordOf returns the password in a registry login, which is USER:PASSWORD in base64, or "".
func passwordOf(login string) string {
	decoded, err := base64.StdEncoding.DecodeString(login)
	if err != nil {
		return ""
	}
	_, password, _ := strings.Cut(string(decoded), ":")
	return password
}

// isSetting reports whether both the name and the form of a variable show that it has no credential.
func isSetting(name, value string) bool {
	return settingName().MatchString(name) && settingValue().MatchString(value) && len(tokensIn(value)) == 0
}

// tokensIn returns the words that look generated.
func tokensIn(text string) []string {
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return slices.DeleteFunc(words, func(word string) bool { return !isToken(word) })
}

func isToken(word string) bool {
	const shortest, longest = 10, 128
	hasLength := len(word) >= shortest && len(word) <= longest
	return hasLength && !strings.ContainsAny(word, " \t") && strings.ContainsFunc(word, unicode.IsDigit) && strings.ContainsFunc(word, unicode.IsLetter)
}
