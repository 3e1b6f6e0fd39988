package gitsource

import (
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

// Spec defines a source.
type Spec struct {
	ID
	Settings settings.Settings
	// Secrets has the keys that package settings defines.
	Secrets map[string][]byte
}

// Objects returns all objects of a new source, apart from its Namespace.
func (s Spec) Objects() []sdk.Object {
	objects := []sdk.Object{
		&corev1.Secret{ObjectMeta: s.meta(), Data: s.Secrets},
		&corev1.ConfigMap{ObjectMeta: s.meta(), Data: map[string]string{settings.Key: s.Settings.Encode()}},
	}
	return append(objects, s.runnerObjects()...)
}

// url returns the zero value if the source has no valid URL.
func (s Spec) url() fetch.URL {
	u, _ := fetch.ParseURL(s.Settings.URL)
	return u
}

// setURL drops the settings that do not apply to the new URL. Above all, a token never goes to another server.
func (s *Spec) setURL(u fetch.URL) {
	old := s.url()
	s.Settings.URL = u.String()
	if old.Scheme != u.Scheme || !strings.EqualFold(old.Host, u.Host) || old.Port != u.Port {
		s.Settings.KnownHosts = ""
		delete(s.Secrets, settings.Username)
		delete(s.Secrets, settings.Token)
	}
	if u.Scheme != fetch.SSH {
		delete(s.Secrets, settings.SSHKey)
	}
	if u.Scheme == fetch.SSH || u.Scheme == fetch.Git {
		s.Settings.CA = ""
		delete(s.Secrets, settings.Proxy)
	} else if u.User != "" {
		s.Secrets[settings.Username] = []byte(u.User)
	}
}

// change applies the options, and reports whether it has generated a deploy key.
func (s *Spec) change(o AddOptions) (generated bool, err error) {
	if o.URL != nil {
		s.setURL(*o.URL)
	}
	s.Settings.ClusterAdmin = s.isAdmin()
	if o.Edit != nil {
		o.Edit(&s.Settings)
	}
	for key, value := range o.Secrets {
		s.setSecret(key, value)
	}
	isSSH := s.url().Scheme == fetch.SSH
	if !isSSH && (o.NewKey || o.Rescan || len(o.Fingerprints) > 0) {
		return false, errors.New("--new-key, --host-key and --rescan apply only to an SSH URL")
	}
	generated = isSSH && (o.NewKey || len(s.Secrets[settings.SSHKey]) == 0)
	if generated {
		s.Secrets[settings.SSHKey], _, err = fetch.GenerateKey(gitstatus.Name(s.Name))
	}
	return generated, err
}

// setSecret deletes the key if the value is empty.
func (s *Spec) setSecret(key string, value []byte) {
	s.Secrets[key] = value
	if len(value) == 0 {
		delete(s.Secrets, key)
	}
}

// validate accepts a source whose host keys are not pinned yet.
func (s Spec) validate() error {
	size := 0
	for _, value := range s.Secrets {
		size += len(value)
	}
	if size > corev1.MaxSecretSize {
		return fmt.Errorf("the source's env files and credentials need %d KiB, and its Secret holds %d KiB: "+
			"commit large files to the repository, encrypted with SOPS", size>>10, corev1.MaxSecretSize>>10)
	}
	remote, err := s.Settings.Remote(s.Secrets)
	if err := errors.Join(err, s.Settings.Validate(), fetch.ValidateRef(s.Settings.Ref)); err != nil {
		return err
	}
	if remote.URL.Scheme == fetch.SSH && s.Settings.KnownHosts == "" {
		placeholder, err := fetch.PublicKey(remote.PrivateKey)
		if err != nil {
			return err
		}
		remote.KnownHosts = []byte(placeholder)
	}
	return remote.Validate()
}
