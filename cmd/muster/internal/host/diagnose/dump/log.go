package dump

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// attribute is a key-value pair of a log line.
type attribute struct{ key, value string }

// withOutput lists the log messages whose error contains a pod's command and output.
var withOutput = []string{"postStart hook failed", "preStop hook failed"}

// log redacts a process's log.
func (d *Dump) log(lines []byte) []byte {
	var out bytes.Buffer
	for line := range strings.Lines(string(lines)) {
		r := parse(strings.TrimSuffix(line, "\n"))
		if level := r.get("level"); level == "WARN" || level == "ERROR" {
			d.addProblem(logs, "%s", redact(r.get("msg")))
		}
		out.WriteString(r.redact() + "\n")
	}
	return out.Bytes()
}

var (
	// entry matches a journal line: time, host, program and message.
	entry = regexp.MustCompile(`^(\S+ \S+ ([^\s\[:]+)(?:\[\d+\])?: )(.*)$`)
	// exitOutput matches what a process prints outside its log: its exit error or a stack trace.
	exitOutput = regexp.MustCompile(`^(muster: |panic: |fatal error: |goroutine \d+ )|^\s*\S+\.go:\d+( \+0x[0-9a-f]+)?$`)
)

// journal redacts the output of Journal, and orders it oldest first.
func (d *Dump) journal(lines []byte) []byte {
	var out bytes.Buffer
	ended := ""
	for _, line := range slices.Backward(strings.Split(string(lines), "\n")) {
		found := entry.FindStringSubmatch(line)
		if found == nil {
			continue
		}
		begin, program, message := found[1], found[2], found[3]
		if strings.HasPrefix(message, "muster: ") || strings.HasPrefix(message, "panic: ") {
			ended = begin + redact(message)
		}
		if program == "systemd" || exitOutput.MatchString(message) {
			out.WriteString(begin + redact(message) + "\n")
		} else {
			out.WriteString(begin + parse(message).redact() + "\n")
		}
	}
	if ended != "" {
		d.addProblem(machines, "this machine: last service failure: %s", ended)
	}
	return out.Bytes()
}

// record is a log line.
type record []attribute

func (r record) get(key string) string {
	if i := slices.IndexFunc(r, func(a attribute) bool { return a.key == key }); i >= 0 {
		return r[i].value
	}
	return ""
}

// redact returns the redacted record in text format.
func (r record) redact() string {
	if len(r) == 0 || r[0].key != "time" {
		return redacted
	}
	parts := make([]string, len(r))
	for i, a := range r {
		value := redact(a.value)
		if a.key == "error" && slices.Contains(withOutput, r.get("msg")) {
			value = redacted
		}
		if quoted := strconv.Quote(value); value == "" || strings.ContainsAny(value, " =") || len(quoted) > len(value)+2 {
			value = quoted
		}
		parts[i] = a.key + "=" + value
	}
	return strings.Join(parts, " ")
}

var key = regexp.MustCompile(`^[\w.-]+$`)

// parse parses a text or JSON log line, up to any truncation.
func parse(line string) record {
	if strings.HasPrefix(line, "{") {
		return parseJSON(line)
	}
	var out record
	for {
		name, rest, ok := cutWord(line, "=")
		if !ok || !key.MatchString(name) {
			return out
		}
		var value string
		value, line, ok = cutWord(rest, " ")
		if !ok {
			return out
		}
		out = append(out, attribute{name, value})
	}
}

// cutWord reads up to a separator or the end. Spaces in a quoted key become hyphens.
func cutWord(text, separator string) (word, rest string, ok bool) {
	if !strings.HasPrefix(text, `"`) {
		word, rest, ok = strings.Cut(text, separator)
		return word, rest, ok || separator == " "
	}
	quoted, err := strconv.QuotedPrefix(text)
	if err == nil {
		word, err = strconv.Unquote(quoted)
	}
	if separator == "=" {
		word = strings.ReplaceAll(word, " ", "-")
	}
	return word, strings.TrimPrefix(text[len(quoted):], separator), err == nil
}

func parseJSON(line string) record {
	in := json.NewDecoder(strings.NewReader(line))
	var out record
	for _, err := in.Token(); err == nil && in.More(); {
		next, err := in.Token()
		name, _ := next.(string)
		var raw json.RawMessage
		name = strings.ReplaceAll(name, " ", "-")
		if err != nil || in.Decode(&raw) != nil || !key.MatchString(name) {
			break
		}
		var value string
		if json.Unmarshal(raw, &value) != nil {
			value = string(raw)
		}
		out = append(out, attribute{name, value})
	}
	return out
}
