package fetch_test

import (
	"encoding/pem"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
)

func TestParseURL(t *testing.T) {
	for raw, want := range map[string]fetch.URL{
		"git@git.test:team/shop.git\n":     {Scheme: "ssh", User: "git", Host: "git.test", Path: "team/shop.git"},
		"git@git.test:v3/My%20Team/shop":   {Scheme: "ssh", User: "git", Host: "git.test", Path: "v3/My%20Team/shop"},
		"nas:/srv/my shop":                 {Scheme: "ssh", Host: "nas", Path: "/srv/my shop"},
		"nas:shop":                         {Scheme: "ssh", Host: "nas", Path: "shop"},
		"a@corp@[fd00::1]:shop":            {Scheme: "ssh", User: "a@corp", Host: "fd00::1", Path: "shop"},
		"git+ssh://me@[fd00::1]:2222/shop": {Scheme: "ssh", User: "me", Host: "fd00::1", Port: "2222", Path: "/shop"},
		"HTTPS://git.test/My%20Team/shop":  {Scheme: "https", Host: "git.test", Path: "/My Team/shop"},
		"http://nas:3000/shop":             {Scheme: "http", Host: "nas", Port: "3000", Path: "/shop"},
		"git://nas/shop":                   {Scheme: "git", Host: "nas", Path: "/shop"},
	} {
		for _, form := range []string{raw, want.String()} {
			got, err := fetch.ParseURL(form)
			if got != want {
				t.Errorf("%q: got %#v (%v), want %#v", form, got, err, want)
			}
		}
	}
	if got := fetch.Redact("https://s3cret@git.test/shop"); got != "https://git.test/shop" {
		t.Errorf("Redact returns %s", got)
	}
}

func TestInvalidURLs(t *testing.T) {
	for text, urls := range map[string][]string{
		"password":   {"https://me:s3cret@git.test/shop", "ssh://me:s3cret@git.test/shop", "me:s3cret@git.test:shop", "https://me:12/s3cret@git.test/shop"},
		"local path": {"file:///srv/shop", "/srv/shop", ".", "../a:b", `C:\shop`},
		"query":      {"https://git.test/shop?token=s3cret", "https://git.test/shop#main"},
		"not valid": {"", "git.test/shop", "ftp://git.test:21/shop", "https://me:s3cret/x@git.test/shop", "https:///shop", "https:/git.test/shop",
			"ssh://git@git.test:team/shop", "ssh://git.test:70000/shop", "git@git.test:", "git@git.test:--help", "ext::command", "git://nas/a%00b"},
	} {
		for _, raw := range urls {
			_, err := fetch.ParseURL(raw)
			expectError(t, err, fetch.Invalid, text)
			if strings.Contains(fetch.Redact(raw), secret) {
				t.Errorf("Redact keeps the credential in %s", raw)
			}
		}
	}
}

func TestValidate(t *testing.T) {
	private, public, err := fetch.GenerateKey("shop")
	must(t, err)
	key, err := ssh.ParseRawPrivateKey(private)
	must(t, err)
	encrypted, err := ssh.MarshalPrivateKeyWithPassphrase(key, "", []byte(secret))
	must(t, err)
	overSSH := remote(t, "git@git.test:shop").URL
	overHTTPS := remote(t, "https://git.test/shop").URL
	for text, r := range map[string]fetch.Remote{
		"only to an SSH URL": {URL: overHTTPS, PrivateKey: private},
		"only to an HTTP":    {URL: overSSH, Token: secret},
		"line break":         {URL: overHTTPS, Token: "me\n" + secret},
		"no certificate":     {URL: overHTTPS, CA: private},
		"percent-encode":     {URL: overHTTPS, Proxy: "http://me:1/s3cret@proxy.test"},
		".pub":               {URL: overSSH, PrivateKey: []byte(public)},
		"passphrase":         {URL: overSSH, PrivateKey: pem.EncodeToMemory(encrypted)},
		"no host key":        {URL: overSSH, PrivateKey: private},
	} {
		expectError(t, r.Validate(), fetch.Invalid, text)
	}
}

func TestKnownHosts(t *testing.T) {
	private, public, err := fetch.GenerateKey("a comment with spaces")
	must(t, err)
	r := remote(t, "ssh://git@Git.test:2222/shop")
	r.PrivateKey = private
	for prefix, want := range map[string]bool{
		"":                                 true,
		"garbage\r\nother,[git.test]:2222": true,
		"[*.test]:2222":                    true,
		"git.test":                         false,
		"#":                                false,
		"*,![git.test]:2222":               false,
		"@cert-authority *":                false,
		public + "\n@revoked *":            false,

		knownhosts.HashHostname("[git.test]:2222"): true,
		knownhosts.HashHostname("other.test"):      false,
	} {
		r.KnownHosts = []byte(prefix + " " + public)
		if err := r.Validate(); (err == nil) != want {
			t.Errorf("%q: %v", prefix, err)
		}
		keys, _ := fetch.ParseHostKeys(r.KnownHosts, r.URL)
		if want && (len(keys) != 1 || keys[0].Line+" a comment with spaces" != "[git.test]:2222 "+public) {
			t.Errorf("%q: parsed %v", prefix, keys)
		}
	}
}
