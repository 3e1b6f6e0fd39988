package checkout

import (
	"bytes"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/sops"
	"github.com/musterhq/muster/internal/userfile"
)

// signatures are the first bytes of files that are a substitute for their real contents.
var signatures = []struct {
	prefix string
	reason Reason
}{
	{"version https://git-lfs.github.com/spec/", LFSPointer},
	{"version https://hawser.github.com/spec/", LFSPointer},
	{"\x00GITCRYPT\x00", GitCrypt},
	{"age-encryption.org/v1\n", Age},
	{"-----BEGIN AGE ENCRYPTED FILE-----", Age},
	{"$ANSIBLE_VAULT;", AnsibleVault},
	{"-----BEGIN PGP MESSAGE-----", PGP},
	{"Salted__", OpenSSL},
	{"U2FsdGVkX1", OpenSSL}, // The same in base64, as transcrypt writes it.
}

// encryptedValue recognizes one encrypted value in YAML, JSON, dotenv or INI.
type encryptedValue struct {
	reason Reason
	// marker spares most files the regular expression.
	marker string
	line   *regexp.Regexp
}

var encryptedValues = sync.OnceValue(func() []encryptedValue {
	const start = `(^|[-:=,\[])\s*["']?`
	const base64 = `[A-Za-z0-9+/=]`
	return []encryptedValue{
		{SOPS, "ENC[AES256_GCM,", regexp.MustCompile(start + `ENC\[AES256_GCM,data:` + base64 + `*[,\]]`)},
		{AnsibleVault, "$ANSIBLE_VAULT;", regexp.MustCompile(start + `\$ANSIBLE_VAULT;\d\.\d;AES256(;[^\s\\]+)?($|\\n)`)},
		{Dotenvx, "encrypted:", regexp.MustCompile(start + `encrypted:` + base64 + `{32}`)},
	}
})

// classify returns the reason for which a file's contents must not be deployed, or "".
func classify(name string, content []byte) Reason {
	text := bytes.TrimSpace(decoded(content))
	for _, s := range signatures {
		if bytes.HasPrefix(text, []byte(s.prefix)) {
			return s.reason
		}
	}
	if isProse(name, text) {
		return ""
	}
	for _, value := range encryptedValues() {
		if value.occursIn(text) {
			return value.reason
		}
	}
	return ""
}

// decoded converts a file with a byte order mark to UTF-8, because PowerShell writes a tool's redirected output in UTF-16.
// SOPS itself copies the plaintext's mark to the start of a dotenv file, so such a file stays as it is.
func decoded(content []byte) []byte {
	if !hasByteOrderMark(content) || sops.IsDotenv(content) {
		return content
	}
	return userfile.Text(content)
}

func hasByteOrderMark(content []byte) bool {
	marks := []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"}
	return slices.ContainsFunc(marks, func(mark string) bool { return bytes.HasPrefix(content, []byte(mark)) })
}

// isProse reports whether a file is a document, which may quote ciphertext. SOPS encrypts a document into JSON.
func isProse(name string, text []byte) bool {
	extensions := []string{".md", ".markdown", ".mdx", ".rst", ".adoc", ".html"}
	return slices.Contains(extensions, strings.ToLower(path.Ext(name))) && !bytes.HasPrefix(text, []byte("{"))
}

func (v encryptedValue) occursIn(text []byte) bool {
	marker := []byte(v.marker)
	if !bytes.Contains(text, marker) {
		return false
	}
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if !bytes.Contains(line, marker) || line[0] == '#' || line[0] == ';' {
			continue
		}
		if v.line.Match(line) {
			return true
		}
	}
	return false
}
