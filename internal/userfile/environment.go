package userfile

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Environment is a file of variables. What systemd's EnvironmentFile reads correctly has the same meaning here.
type Environment struct {
	// Values has the last value of each variable, without the lines in Mistakes.
	Values map[string]string
	// Mistakes are lines that cannot be read, or that cannot work.
	Mistakes []error
	// Warnings are values that may not be what they look like.
	Warnings []error

	// literals has each value of a variable as systemd reads it.
	literals map[string][]string
	// dropped has the variables that systemd skips, and foreign is true if it may skip any, because of the encoding.
	dropped map[string]bool
	foreign bool
}

var (
	assignment    = regexp.MustCompile(`^(export +|declare +-x +|set +|\$env:)?([A-Za-z_]\w*) *$`)
	exportOnly    = regexp.MustCompile(`^export( +[A-Za-z_]\w*)+$`)
	reference     = regexp.MustCompile(`\$(?:\w+|\{\w+\})`)
	trailingNote  = regexp.MustCompile(`[\s\pZ]+#.*$`)
	afterQuotes   = regexp.MustCompile(`^(?:"[^"\\]*"|'[^']*')([ \t]+#.*|;[ \t]*)`)
	shellLiteral  = regexp.MustCompile(`^(?s:'[^']*'|"(?:[^"\\$\x60]|\\.)*"|(?:[^\s"'\\$\x60;]|\\.)*)$`)
	listSeparator = regexp.MustCompile(`[\s\pZ]*,[\s\pZ]*`)
)

func isProxy(name string) bool {
	return slices.Contains([]string{"HTTPS_PROXY", "HTTP_PROXY", "ALL_PROXY", "NO_PROXY"}, strings.ToUpper(name))
}

// ReadEnvironment reads a file of NAME=VALUE lines, which may begin with export.
func ReadEnvironment(path string) (Environment, error) {
	raw, err := readRaw(path)
	return ParseEnvironment(raw, path), err
}

// ParseEnvironment is like ReadEnvironment for the content of a file.
func ParseEnvironment(raw []byte, file string) Environment {
	e := Environment{Values: map[string]string{}, literals: map[string][]string{}, dropped: map[string]bool{}}
	e.foreign = !utf8.Valid(raw) || bytes.ContainsAny(raw, "\x00\ufeff")
	text := string(Text(raw))
	for rest, number := text, 1; rest != ""; {
		at := fmt.Sprintf("%s:%d", file, number)
		length := e.readStatement(rest, at)
		number += strings.Count(rest[:length], "\n")
		rest = rest[length:]
	}
	if endsInUTF8(raw) {
		e.Mistakes = []error{mixedEncodings(file, strings.Count(text, "\n")+1)}
	}
	return e
}

// readStatement reads a comment or an assignment, which may span lines, and returns its length.
func (e *Environment) readStatement(text, at string) (length int) {
	line, _, _ := strings.Cut(text, "\n")
	length = min(len(line)+1, len(text))
	plain := strings.TrimSpace(ASCII(strings.ReplaceAll(line, "\t", " ")))
	if plain == "" || plain[0] == '#' || plain[0] == ';' || exportOnly.MatchString(plain) {
		return length
	}
	left, _, hasValue := strings.Cut(line, "=")
	found := assignment.FindStringSubmatch(strings.TrimSpace(ASCII(strings.ReplaceAll(left, "\t", " "))))
	switch {
	case strings.ContainsRune(line, 0) || !utf8.ValidString(line):
		e.reject(at, "invalid UTF-8; save the file with UTF-8 encoding")
	case strings.HasPrefix(plain, "```"):
		e.reject(at, "the line is a Markdown code fence: remove it")
	case !hasValue || found == nil:
		e.reject(at, "expected NAME=VALUE, with only letters, digits and _ in the name; begin a comment with #")
	case found[2] == "Environment":
		e.reject(at, "Environment= belongs in a unit file: write only NAME=VALUE")
	default:
		source := text[len(left)+1:]
		literal, used, closed := readValue(source)
		if !closed {
			e.reject(at, "the quote is not closed: add the closing quote")
			return length
		}
		e.assign(at, found[2], literal, strings.TrimSpace(source[:used]), strings.Trim(left, " \t") != found[2])
		return len(left) + 1 + used
	}
	return length
}

func (e *Environment) reject(at, reason string) {
	e.Mistakes = append(e.Mistakes, fmt.Errorf("%s: %s", at, reason))
}

// readValue reads a value as systemd does: quoted parts, and then unquoted text up to the end of the line.
func readValue(text string) (value string, length int, closed bool) {
	var out []byte
	var quote byte
	unquoted, kept := false, 0 // kept excludes trailing spaces
	for length < len(text) {
		c := text[length]
		length++
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case c == '\\' && quote != '\'' && length < len(text):
			next := text[length]
			length++
			if quote == '"' && !strings.ContainsRune("\"\\`$\n", rune(next)) {
				out = append(out, c)
			}
			if next != '\n' {
				out = append(out, next)
			}
			unquoted, kept = quote == 0, len(out)
		case quote != 0:
			out = append(out, c)
			kept = len(out)
		case c == '\n':
			return string(out[:kept]), length, true
		case c == ' ' || c == '\t':
			if unquoted {
				out = append(out, c)
			}
		case !unquoted && (c == '"' || c == '\''):
			quote = c
		default:
			out = append(out, c)
			unquoted, kept = true, len(out)
		}
	}
	return string(out[:kept]), length, quote == 0
}

// assign sets a variable. Only proxy settings have a known syntax, so any other value stays as systemd reads it.
// A line that systemd drops was written for a shell, and applies only if it has the shell's meaning.
func (e *Environment) assign(at, name, literal, source string, dropped bool) {
	e.literals[name] = append(e.literals[name], literal)
	e.dropped[name] = e.dropped[name] || dropped
	mistakes := len(e.Mistakes)
	value := literal
	if found := afterQuotes.FindStringSubmatch(source); found != nil && found[0] == source {
		value = source[1 : len(source)-len(found[1])-1]
	} else if isProxy(name) {
		value = trailingNote.ReplaceAllString(value, "")
	} else if dropped {
		value = e.shellValue(at, name, literal, source)
	} else if literal == source && (trailingNote.MatchString(source) || strings.HasPrefix(source, "$") || Trim(source) != source) {
		e.Warnings = append(e.Warnings, fmt.Errorf("%s: the value of %s includes its comment, $, typographic quotes or invisible characters: "+
			"remove them, or put the value in single quotes to keep them", at, name))
	}
	if isProxy(name) {
		value = e.proxySetting(at, name, value)
	}
	if len(e.Mistakes) == mistakes {
		e.Values[name] = value
	}
}

// shellValue removes the comment after an unquoted value, and rejects a value that only a shell could evaluate.
func (e *Environment) shellValue(at, name, literal, source string) string {
	if literal == source {
		source = strings.TrimSuffix(trailingNote.ReplaceAllString(source, ""), ";")
		literal = source
	}
	if !shellLiteral.MatchString(source) || Trim(source) != source {
		e.reject(at, "the value of "+name+" is not plain text: write one variable per line, with its final value in single quotes")
	}
	return literal
}

func (e *Environment) proxySetting(at, name, value string) string {
	value = Trim(strings.TrimSuffix(value, ";"))
	// A password may contain any character, so only what follows it is expanded and checked.
	password := strings.LastIndex(value, "@") + 1
	address := reference.ReplaceAllStringFunc(value[password:], func(ref string) string {
		other := strings.Trim(ref, "${}")
		if earlier, defined := e.Values[other]; defined || other == name {
			return earlier
		}
		return ref
	})
	if strings.EqualFold(name, "NO_PROXY") {
		address = strings.Trim(listSeparator.ReplaceAllString(address, ","), ",")
	}
	switch hosts := address[strings.LastIndex(address, "@")+1:]; {
	case name != strings.ToUpper(name) && name != strings.ToLower(name):
		e.reject(at, name+" has no effect: write "+strings.ToUpper(name))
	case Lookalike(hosts) != "":
		e.reject(at, name+" contains "+Lookalike(hosts))
	case strings.Contains(hosts, "$") || strings.Contains(value[:password], "${"):
		e.reject(at, name+" refers to a variable that cannot be expanded: write its value")
	case strings.ContainsAny(hosts, " \t\n;\"'") || strings.ContainsAny(value[:password], " \t\n"):
		e.reject(at, name+" contains a space, a semicolon or a quote: write one variable per line, and separate a list with commas")
	}
	return value[:password] + address
}

// Missing returns the variables that a process lacks although systemd has read the file for it: those that
// systemd dropped or misread. A value from another source, such as a drop-in, takes precedence.
func (e Environment) Missing(lookup func(string) (string, bool)) map[string]string {
	missing := map[string]string{}
	for name, value := range e.Values {
		current, isSet := lookup(name)
		misread := isSet && current != value && slices.Contains(e.literals[name], current)
		if misread || !isSet && (e.foreign || e.dropped[name]) {
			missing[name] = value
		}
	}
	return missing
}
