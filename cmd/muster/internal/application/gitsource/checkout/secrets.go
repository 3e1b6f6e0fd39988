package checkout

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"sync"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/sops"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// maxDecrypted limits the bytes of all decrypted SOPS files, because every process that opens the checkout keeps their values.
const maxDecrypted = 16 << 20

// Decryption says how Write treats SOPS files. The zero value rejects them.
type Decryption struct {
	Keys sops.Keys
	// IsSupplied reports whether the user supplies the plaintext of a file in directory, whose plain name then stays
	// missing. names are the file's variables, or nil if it is not a dotenv file. IsSupplied may be nil.
	IsSupplied func(directory string, names []string) bool
}

// secrets collects the SOPS files of a commit.
type secrets struct {
	Decryption
	decrypted index
	size      int
	// byPlainName has all SOPS files, also the rejected files.
	byPlainName map[string][]string
}

func newSecrets(decryption Decryption) *secrets {
	return &secrets{Decryption: decryption, decrypted: index{}, byPlainName: map[string][]string{}}
}

func (w writer) decrypt(name string, content []byte, mode fs.FileMode) error {
	s := w.secrets
	plain := plainName(name)
	isSupplied := s.IsSupplied != nil && !manifest.HasExtension(plain) && s.IsSupplied(path.Dir(name), sops.VariableNames(decoded(content)))
	if plain != "" && !isSupplied {
		s.byPlainName[plain] = append(s.byPlainName[plain], name)
	}
	file, err := s.decrypt(name, content)
	if failure, ok := errors.AsType[*sops.Error](err); ok {
		return w.rejectAs(record{Path: []byte(name), Reason: SOPS, Cause: failure.Cause, Detail: failure.Message})
	}
	if err != nil {
		return err
	}
	switch reason := classify(name, file.Content); reason {
	case "":
	case SOPS:
		const detail = "still has values that SOPS has encrypted after its decryption; decrypt the file completely, and encrypt it once"
		return w.rejectAs(record{Path: []byte(name), Reason: SOPS, Cause: sops.Malformed, Detail: detail})
	default:
		return w.reject(name, reason)
	}
	r := record{Path: []byte(name), Decrypted: true}
	for _, value := range file.Values {
		r.Values = append(r.Values, []byte(value))
	}
	s.decrypted.add(r)
	return w.writeFile(name, file.Content, mode)
}

func (s *secrets) decrypt(name string, content []byte) (sops.File, error) {
	file, err := s.Keys.Decrypt(name, decoded(content))
	// SOPS authenticates the plaintext's byte order mark as part of the first name in a dotenv file. A mark that an editor
	// has added later looks the same.
	if err != nil && hasByteOrderMark(content) && sops.IsDotenv(content) {
		file, err = s.Keys.Decrypt(name, bytes.TrimPrefix(content, []byte("\ufeff")))
	}
	if err != nil {
		return file, err
	}
	size := max(len(content), len(file.Content))
	if s.size+size > maxDecrypted {
		message := fmt.Sprintf("exceeds the limit of %d MiB for all decrypted SOPS files of a commit; "+
			"remove the source's recipient from the files that it does not deploy", maxDecrypted>>20)
		return sops.File{}, &sops.Error{Cause: sops.TooLarge, Message: message}
	}
	s.size += size
	return file, nil
}

// addPlainNames provides the names to which the owner's scripts decrypt the files. A name that several files could
// have is rejected, because a target would otherwise start without an optional file such as .env.
func (w writer) addPlainNames() error {
	for plain, names := range w.secrets.byPlainName {
		_, isLink := w.links[plain]
		_, err := w.root.Lstat(plain)
		if isLink || err == nil {
			continue
		}
		target := path.Base(names[0])
		if len(names) > 1 {
			detail := fmt.Sprintf("could be the plaintext of both %q and %q; rename one file, or commit a symlink to the right file",
				target, path.Base(names[1]))
			err = w.rejectAs(record{Path: []byte(plain), Reason: Ambiguous, Detail: detail, Candidate: target})
		} else {
			w.links.add(record{Path: []byte(plain), Target: []byte(target), Candidate: target})
			err = w.root.Symlink(target, plain)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// marker matches a word in a file's name that says that the file is encrypted, with one of its separators.
var marker = sync.OnceValue(func() *regexp.Regexp {
	const word = `(?:enc|encrypted|sops|crypt|crypted)`
	return regexp.MustCompile(`(?i)^` + word + `[-_]|(?:^|[-_.])` + word + `([-_.]|$)`)
})

// plainName returns a path without the markers in its file's name. It returns "" if there is no such name.
func plainName(name string) string {
	directory, base := path.Split(name)
	for marker().MatchString(base) {
		base = marker().ReplaceAllString(base, "$1")
	}
	plain := directory + base
	if plain == name || plain == "." || !validPath(plain) {
		return ""
	}
	return plain
}
