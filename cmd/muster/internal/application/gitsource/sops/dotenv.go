package sops

import (
	"bytes"
	"fmt"
	"strings"
)

// parseDotenv follows SOPS, which knows no quotes, and escapes only line feeds.
func parseDotenv(content []byte) (file, error) {
	text := string(content)
	if strings.HasSuffix(text, "\r\n") { // SOPS ends its metadata with \n, so Git or an editor has converted the file.
		text = strings.ReplaceAll(text, "\r\n", "\n")
	}
	var document mapping
	var b budget
	for line := range strings.SplitSeq(text, "\n") {
		if err := b.spend(0); err != nil {
			return file{}, err
		}
		key, value, isAssignment := strings.Cut(line, "=")
		switch {
		case line == "":
		case line[0] == '#':
			document = append(document, item{value: comment{text: line[1:]}})
		case isAssignment:
			document = append(document, item{key, strings.ReplaceAll(value, `\n`, "\n")})
		default:
			return file{}, errMalformed(fmt.Sprintf("line %d has no =", b.nodes))
		}
	}
	return file{formatDotenv, []mapping{document}}, nil
}

func encodeDotenv(document mapping) (out []byte) {
	for _, i := range document {
		if c, isComment := i.value.(comment); isComment {
			out = fmt.Appendf(out, "#%s\n", c.text)
			continue
		}
		out = fmt.Appendf(out, "%s=%s\n", i.key, strings.ReplaceAll(scalarText(i.value), "\n", `\n`))
	}
	return out
}

// VariableNames returns the names in an encrypted dotenv file, which need no key. It returns nil for another format.
func VariableNames(content []byte) (names []string) {
	if len(content) > MaxSize || !IsDotenv(content) {
		return nil
	}
	f, err := parseDotenv(bytes.TrimLeft(content, "\ufeff"))
	if err != nil {
		return nil
	}
	for _, i := range f.documents[0] {
		words := strings.Fields(i.key) // A name can follow "export".
		if len(words) > 0 && !strings.HasPrefix(i.key, flatPrefix) {
			names = append(names, words[len(words)-1])
		}
	}
	return names
}

// IsDotenv reports whether content is an encrypted dotenv file whose metadata is in UTF-8.
func IsDotenv(content []byte) bool { return hasLine(content, flatPrefix+"mac=") }
