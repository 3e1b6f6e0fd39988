package settings

import (
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
)

// Remote combines the settings with the data of the source's Secret.
func (s Settings) Remote(secret map[string][]byte) (fetch.Remote, error) {
	url, err := fetch.ParseURL(s.URL)
	if err != nil {
		return fetch.Remote{}, err
	}
	return fetch.Remote{
		URL:        url,
		Username:   string(secret[Username]),
		Token:      string(secret[Token]),
		Proxy:      string(secret[Proxy]),
		PrivateKey: secret[SSHKey],
		CA:         []byte(s.CA),
		KnownHosts: []byte(s.KnownHosts),
	}, nil
}
