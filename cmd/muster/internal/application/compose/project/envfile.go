package project

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/sirupsen/logrus"

	"github.com/musterhq/muster/internal/userfile"
)

// checkedFormat is the default format of env files, with the messages of parseEnvFile.
const checkedFormat = "checked"

// locatedError is an error that already begins with its file.
type locatedError struct{ error }

func (e locatedError) Unwrap() error { return e.error }

// readEnvFiles adds the variables of the env files that are not set yet.
func readEnvFiles(o *cli.ProjectOptions) error {
	variables := map[string]string{}
	for _, name := range o.EnvFiles {
		file, err := os.Open(name)
		if err != nil {
			return fmt.Errorf("read env file: %w", err)
		}
		err = parseEnvFile(file, name, variables, o.Environment.Resolve)
		file.Close()
		if err != nil {
			return err
		}
	}
	o.Environment.Merge(variables)
	return nil
}

// envText returns the text of an env file. It changes only files that Docker Compose cannot read.
func envText(r io.Reader, name string) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(r, userfile.MaxSize+1))
	switch {
	case err != nil:
		return nil, locatedError{fmt.Errorf("read env file: %w", err)}
	case len(raw) > userfile.MaxSize:
		return nil, locatedError{fmt.Errorf("%s is larger than %d MiB", name, userfile.MaxSize>>20)}
	case bytes.ContainsRune(raw, 0):
		logrus.Warnf("%s is encoded in UTF-16, which Docker Compose cannot read; save it as UTF-8", name)
	case bytes.ContainsRune(raw, '\r') && !bytes.ContainsRune(raw, '\n'):
		logrus.Warnf("%s ends its lines with CR, which Docker Compose reads as one line; save it with LF or CRLF", name)
	default:
		return bytes.TrimPrefix(raw, []byte("\ufeff")), nil
	}
	text, err := userfile.Decode(raw, name)
	if err != nil {
		return nil, locatedError{err}
	}
	return text, nil
}

// quotedLine matches the parts of compose-go's errors that may have a secret.
var quotedLine = regexp.MustCompile(`(?s)(in variable name|unterminated quoted value|Invalid template).*`)

// parseEnvFile is a dotenv.Parser for the default format.
func parseEnvFile(r io.Reader, path string, into map[string]string, lookup func(string) (string, bool)) error {
	name := display(path)
	text, err := envText(r, name)
	if err != nil {
		return err
	}
	err = dotenv.ParseWithFormat(bytes.NewReader(text), name, into, lookup, dotenv.DotEnv)
	if err != nil {
		redacted := quotedLine.ReplaceAllString(errors.Unwrap(err).Error(), "$1")
		line, message := userfile.SplitError(errors.New(redacted), 1)
		advice := userfile.Cause(text, 1, line)
		if bytes.Contains(text, []byte("\ufeff")) {
			advice = "; the file has a byte order mark after its start: remove it"
		} else if advice == "" {
			advice = "; write each line as NAME=VALUE or # COMMENT, and put a value with $ or quotes in single quotes"
		}
		return locatedError{fmt.Errorf("%s:%d: %s%s", name, line, message, advice)}
	}
	for _, key := range slices.Sorted(maps.Keys(into)) {
		if !utf8.ValidString(into[key]) {
			logrus.Warnf("the value of %s is not valid UTF-8; save its env file with UTF-8 encoding", key)
		}
	}
	return nil
}

// parseRawEnvFile is a dotenv.Parser for the format of `docker run --env-file`, which has no quotes or interpolation.
func parseRawEnvFile(r io.Reader, path string, into map[string]string, lookup func(string) (string, bool)) error {
	text, err := envText(r, display(path))
	if err != nil {
		return err
	}
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimLeft(strings.TrimSuffix(line, "\r"), " \t")
		if line == "" || line[0] == '#' {
			continue
		}
		key, value, isSet := strings.Cut(line, "=")
		if key == "" || strings.ContainsAny(key, " \t") {
			return locatedError{fmt.Errorf("%s:%d: expected NAME=VALUE, without spaces in the name", display(path), i+1)}
		}
		if !isSet {
			value, isSet = lookup(key)
		}
		if isSet {
			into[key] = value
		}
	}
	return nil
}
