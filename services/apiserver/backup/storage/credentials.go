package storage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gopkg.in/ini.v1"

	"github.com/musterhq/muster/internal/userfile"
)

// The keys in a credentials file.
const (
	keyID     = "aws_access_key_id"
	keySecret = "aws_secret_access_key"
	keyToken  = "aws_session_token"
	keyRegion = "region"
)

// FormatCredentials returns the content of a credentials file. The session token may be empty.
func FormatCredentials(id, secret, token string) string {
	text := fmt.Sprintf("%s = %s\n%s = %s\n", keyID, id, keySecret, secret)
	if token != "" {
		text += keyToken + " = " + token + "\n"
	}
	return text
}

// parseCredentials returns the values of a file's only profile with an access key, or else of the preferred profile, which
// defaults to "default". The S3 library's own reader would run the programs that the file names. Errors quote no line,
// because any line may be a secret.
func parseCredentials(text, preferred string) (map[string]string, error) {
	options := ini.LoadOptions{InsensitiveKeys: true, IgnoreInlineComment: true, IgnoreContinuation: true, AllowNestedValues: true}
	file, err := ini.LoadSources(options, []byte(text))
	if err != nil {
		return nil, errors.New("a line is neither `[PROFILE]` nor `NAME = VALUE`")
	}
	var names []string
	var profiles []map[string]string
	for _, section := range file.Sections() {
		values := map[string]string{}
		for name, value := range section.KeysHash() {
			name = strings.TrimPrefix(userfile.ASCII(name), "export ")
			values[strings.TrimSpace(name)] = value
		}
		if values[keyID] != "" && values[keySecret] != "" {
			names = append(names, strings.TrimPrefix(section.Name(), "profile "))
			profiles = append(profiles, values)
		}
	}
	chosen := slices.Index(names, cmp.Or(preferred, "default"))
	switch {
	case len(profiles) == 0:
		return nil, fmt.Errorf("the file needs the lines `%s = …` and `%s = …`", keyID, keySecret)
	case len(profiles) == 1:
		return profiles[0], nil
	case chosen < 0:
		return nil, fmt.Errorf("the file has the profiles %.200q: choose one with the variable AWS_PROFILE", names)
	}
	return profiles[chosen], nil
}
