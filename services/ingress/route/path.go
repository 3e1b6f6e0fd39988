package route

import (
	"path"
	"strconv"
	"strings"
)

// target is the path of a request, in the normalized form that is matched.
type target struct {
	// wire is what the backend gets. It has no dot segments and no empty ones, and no escapes for
	// letters, digits and -._~; other escapes are as the client wrote them.
	wire string
	// text has the same segments, decoded except for slashes, percent signs and control characters.
	text string
	// loose is text as read by a backend that treats %2F and \ as slashes and drops ;parameters.
	loose string
}

const upperHex = "0123456789ABCDEF"

func unreserved(c byte) bool {
	return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || c == '-' || c == '.' || c == '_' || c == '~'
}

// bare reports whether a byte needs no escape in a path.
func bare(c byte) bool {
	return c == '/' || unreserved(c) || strings.IndexByte("!$&'()*+,;=:@[]", c) >= 0
}

// escapeAt returns the byte that an escape at the beginning of s stands for.
func escapeAt(s string) (byte, bool) {
	if len(s) < 3 || s[0] != '%' {
		return 0, false
	}
	n, err := strconv.ParseUint(s[1:3], 16, 8)
	return byte(n), err == nil
}

// respell decodes the escapes for which plain is true, and escapes the other bytes for which allowed is false.
func respell(s string, plain, allowed func(byte) bool, capitals bool) string {
	i := 0
	for i < len(s) && allowed(s[i]) {
		i++
	}
	if i == len(s) {
		return s
	}
	out := []byte(s[:i])
	for ; i < len(s); i++ {
		c, escaped := escapeAt(s[i:])
		if !escaped {
			c = s[i]
		}
		switch {
		case escaped && plain(c), !escaped && allowed(c):
			out = append(out, c)
		case escaped && !capitals:
			out = append(out, s[i:i+3]...)
		default:
			out = append(out, '%', upperHex[c>>4], upperHex[c&15])
		}
		if escaped {
			i += 2
		}
	}
	return string(out)
}

func toWire(s string) string { return respell(s, unreserved, bare, false) }

// Control characters stay escaped, because . in a regular expression does not match a line break.
func printable(c byte) bool { return c >= ' ' && c != 0x7f && c != '%' }

func toText(s string) string {
	return respell(s, func(c byte) bool { return printable(c) && c != '/' }, printable, true)
}

// toLoose leaves dot segments in.
func toLoose(text string) string {
	if strings.IndexByte(text, ';') < 0 && strings.IndexByte(text, '\\') < 0 && !strings.Contains(text, "%2F") {
		return text
	}
	segments := strings.Split(strings.ReplaceAll(strings.ReplaceAll(text, "%2F", "/"), `\`, "/"), "/")
	for i := range segments {
		segments[i], _, _ = strings.Cut(segments[i], ";")
	}
	return mergeSlashes(strings.Join(segments, "/"))
}

func mergeSlashes(p string) string {
	for strings.Contains(p, "//") {
		p = strings.ReplaceAll(p, "//", "/")
	}
	return p
}

func hasDots(p string) bool {
	return strings.Contains(p, "/.") && (strings.Contains(p+"/", "/./") || strings.Contains(p+"/", "/../"))
}

// parseTarget fails for a path that hides a dot segment or a NUL.
func parseTarget(raw string) (t target, ok bool) {
	if !strings.HasPrefix(raw, "/") {
		return t, false
	}
	t.wire = toWire(raw)
	if hasDots(t.wire) || strings.Contains(t.wire, "//") {
		last := t.wire[strings.LastIndexByte(t.wire, '/')+1:]
		t.wire = path.Clean(t.wire)
		if t.wire != "/" && (last == "" || last == "." || last == "..") {
			t.wire += "/"
		}
	}
	t.text = toText(t.wire)
	t.loose = toLoose(t.text)
	return t, !hasDots(t.loose) && !strings.Contains(t.text, "%00")
}
