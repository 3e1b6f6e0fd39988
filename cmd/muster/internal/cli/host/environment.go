package host

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/musterhq/muster/internal/userfile"
)

// serviceEnvironment is the EnvironmentFile of the packaged systemd services.
const serviceEnvironment = "/etc/muster/environment"

var (
	// statement matches a comment, an export without a value, an assignment with its continuation lines, or any other
	// line. Its groups are export, the name, the value, and the other line.
	statement = regexp.MustCompile(`(?m)^[ \t]*(?:[#;].*|export[ \t]+\w+[ \t\r]*$|` +
		`(export[ \t]+)?(\w+)[ \t]*=[ \t]*((?:'[^']*'|"(?:[^"\\]|\\(?s:.))*")?(?:[^\\\n]|\\(?s:.))*)|(\S.*))`)
	// shellValue matches a value that a shell reads literally, and systemdValue one that systemd does. Both allow a
	// comment after a closing quote.
	shellValue   = regexp.MustCompile(`^(?:(?:'([^']*)'|"([^"\\$\x60]*)")(?:\s+#.*)?|([^\s"'\\$\x60;]*))\s*$`)
	systemdValue = regexp.MustCompile(`^(?:(?:'([^']*)'|"([^"\\]*)")(?:\s+#.*)?|([^"'\\][^\\]*?)?)\s*$`)
	// commentedValue matches a quoted value with a comment, and ambiguousValue an unquoted value that seems to have one.
	// systemd makes both comments a part of the value.
	commentedValue = regexp.MustCompile(`^(?:'[^']*'|"(?:[^"\\]|\\.)*")\s+#`)
	ambiguousValue = regexp.MustCompile(`^[^"'].*[ \t]#`)
	// readBeforeMain matches the variables of the Go runtime and gRPC, which a running process cannot set.
	readBeforeMain = regexp.MustCompile(`^(GO[A-Z]+|GRPC_\w+)$`)
)

// completeEnvironment sets the variables that systemd skips: those after export, and those of a file that has a byte order
// mark. It also corrects a quoted value that has a comment. Only systemd evaluates escapes, so they are a mistake in such lines.
func (r *review) completeEnvironment(path string) {
	raw, err := os.ReadFile(path)
	if err != nil {
		// systemd can read the file for a service that runs as another user.
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			r.mistakes = append(r.mistakes, err)
		}
		return
	}
	isForeign := !utf8.Valid(raw) || bytes.Contains(raw, []byte("\ufeff"))
	text := string(userfile.Text(raw))
	skipped := map[string]string{}
	seen := map[string]bool{}
	for _, at := range statement.FindAllStringIndex(text, -1) {
		parts := statement.FindStringSubmatch(text[at[0]:at[1]])
		export, name, value, other := parts[1], parts[2], parts[3], parts[4]
		_, isSet := os.LookupEnv(name)
		isSetElsewhere := isSet && !seen[name] // by a drop-in, or by a later line
		isSkipped := (export != "" && !isSetElsewhere) || (name != "" && isForeign && !isSet)
		isSkipped = isSkipped || (export == "" && commentedValue.MatchString(value))
		plain := systemdValue.FindStringSubmatch(value)
		if export != "" {
			plain = shellValue.FindStringSubmatch(value)
		}
		report := func(mistake string) {
			r.mistakes = append(r.mistakes, fmt.Errorf("%s:%d: %s", path, 1+strings.Count(text[:at[0]], "\n"), mistake))
		}
		if export == "" && ambiguousValue.MatchString(value) {
			report("the text after # is a part of the value: move a comment to its own line, or put the value in quotes")
		}
		switch {
		case other != "", name == "Environment", isSkipped && (plain == nil || readBeforeMain.MatchString(name)):
			report("the line has no effect: write NAME=VALUE without export or a comment, in UTF-8 without a byte order mark")
		case isSkipped:
			skipped[name] = strings.Join(plain[1:], "")
		case export == "":
			seen[name] = true
			delete(skipped, name)
		}
	}
	for name, value := range skipped {
		err := os.Setenv(name, value)
		if err != nil {
			r.mistakes = append(r.mistakes, fmt.Errorf("%s: set %s: %w", path, name, err))
		}
	}
	r.checkProxySettings(path)
}

// checkProxySettings reports shell syntax, which systemd passes on as a part of the value.
func (r *review) checkProxySettings(path string) {
	for _, name := range []string{"HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY", "https_proxy", "http_proxy", "no_proxy"} {
		value := os.Getenv(name)
		hosts := value[strings.LastIndex(value, "@")+1:] // A password may contain any character.
		if strings.ContainsAny(hosts, "#$;=\"'\n") || userfile.Lookalike(hosts) != "" {
			r.mistakes = append(r.mistakes, fmt.Errorf("%s: %s contains a comment, another variable, a quote or a typographic character: write only its value", path, name))
		}
	}
}
