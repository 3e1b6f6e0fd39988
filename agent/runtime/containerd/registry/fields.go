package registry

import (
	"fmt"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// hostFields are the fields of a host in hosts.toml. The types store nothing: they only reject what
// containerd rejects.
type hostFields struct {
	Capabilities []capability     `toml:"capabilities"`
	CA           names            `toml:"ca"`
	Client       keyPairs         `toml:"client"`
	SkipVerify   bool             `toml:"skip_verify"`
	Header       map[string]names `toml:"header"`
	OverridePath bool             `toml:"override_path"`
	DialTimeout  duration         `toml:"dial_timeout"`
}

type capability struct{}

// UnmarshalText implements encoding.TextUnmarshaler.
func (*capability) UnmarshalText(text []byte) error {
	switch strings.ToLower(string(text)) {
	case "pull", "resolve", "push", "referrers":
		return nil
	}
	return fmt.Errorf("unknown capability %q: use pull, resolve, push or referrers", text)
}

type duration struct{}

// UnmarshalText implements encoding.TextUnmarshaler.
func (*duration) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		return nil
	}
	_, err := time.ParseDuration(string(text))
	return err
}

// names are a string or an array of strings.
type names struct{}

// UnmarshalTOML implements unstable.Unmarshaler.
func (*names) UnmarshalTOML(raw []byte) error {
	return expect(raw, "a string or an array of strings", func(value any) bool { return isString(value) || all(value, isString) })
}

// keyPairs are a file, or an array of files and of pairs of files.
type keyPairs struct{}

// UnmarshalTOML implements unstable.Unmarshaler.
func (*keyPairs) UnmarshalTOML(raw []byte) error {
	return expect(raw, "a file, or an array of files or of [certificate, key]", func(value any) bool {
		return isString(value) || all(value, func(value any) bool {
			pair, _ := value.([]any)
			return isString(value) || (len(pair) == 2 && all(value, isString))
		})
	})
}

func isString(value any) bool {
	_, ok := value.(string)
	return ok
}

func all(value any, ok func(any) bool) bool {
	values, isArray := value.([]any)
	for _, v := range values {
		isArray = isArray && ok(v)
	}
	return isArray
}

// expect returns an error with the value's position if ok rejects the value.
func expect(raw []byte, want string, ok func(any) bool) error {
	var parsed struct{ Value any }
	if err := toml.Unmarshal(append([]byte("value = "), raw...), &parsed); err != nil || ok(parsed.Value) {
		return nil // The parser reports syntax errors itself.
	}
	return unstable.NewParserError(raw, "want %s", want)
}
