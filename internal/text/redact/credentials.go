package redact

import (
	"regexp"
	"strings"
	"sync"
)

func pattern(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

var (
	urlPassword = pattern(`(://[^\s/:@"]*:)([^\s/"]+)@`)
	// urlToken is a user without a password, which is how Git hosts take a token.
	urlToken = pattern(`(https?://)[\w.%-]{20,}@`)
	// urlParameter is part of a signed or authenticated URL.
	urlParameter = pattern(`(?i)([?&][\w-]*(?:token|signature|sig|secret|password|credential|api_?key)=)[^\s&"']+`)
	webToken     = pattern(`eyJ[\w-]{10,}\.eyJ[\w.-]+`)
)

// Credentials masks what is a credential by its form: the password or token in a URL, and a JSON Web Token.
func Credentials(text string) string {
	if strings.Contains(text, "://") {
		text = urlPassword().ReplaceAllString(text, "${1}"+Mask+"@")
		text = urlToken().ReplaceAllString(text, "${1}"+Mask+"@")
		text = urlParameter().ReplaceAllString(text, "${1}"+Mask)
	}
	if strings.Contains(text, "eyJ") {
		text = webToken().ReplaceAllString(text, Mask)
	}
	return text
}
