package image

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/distribution/reference"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/bounded"
)

// Keyring holds credentials by registry, or by registry and repository prefix. If several Secrets have
// credentials for the same key, all are tried.
type Keyring map[string][]Credential

// Credential is a registry credential from a Secret, the node's files or a credential provider.
type Credential struct {
	Auth runtime.RegistryAuth
	// Secret is the zero value for the node's credentials, which every pod may use.
	Secret Source
}

// Source identifies a credential without containing it: its Secret or ServiceAccount, and a hash for comparison.
type Source struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	UID       string `json:"uid"`
	Hash      string `json:"hash"`
}

// matches reports whether two credentials are identical, or come from the same Secret, which may have been
// rotated.
func (s Source) matches(o Source) bool {
	return s.Hash == o.Hash || (s.Namespace == o.Namespace && s.Name == o.Name && s.UID == o.UID)
}

type dockerConfig struct {
	Auths map[string]dockerAuth `json:"auths"`
}

type dockerAuth struct {
	Username string `json:"username"`
	Password string `json:"password"`
	Auth     string `json:"auth"`
}

// Add adds the credentials of an image pull Secret. Other types of Secret are an error.
func (k Keyring) Add(secret *corev1.Secret) error {
	var auths map[string]dockerAuth
	switch secret.Type {
	case corev1.SecretTypeDockerConfigJson:
		var cfg dockerConfig
		if err := bounded.UnmarshalJSON(secret.Data[corev1.DockerConfigJsonKey], &cfg); err != nil {
			return fmt.Errorf("read pull secret %s/%s: %w", secret.Namespace, secret.Name, err)
		}
		auths = cfg.Auths
	case corev1.SecretTypeDockercfg:
		if err := bounded.UnmarshalJSON(secret.Data[corev1.DockerConfigKey], &auths); err != nil {
			return fmt.Errorf("read pull secret %s/%s: %w", secret.Namespace, secret.Name, err)
		}
	default:
		return fmt.Errorf("pull secret %s/%s: type %q holds no registry credentials", secret.Namespace, secret.Name, secret.Type)
	}
	found := Keyring{} // A Secret with an invalid entry is ignored entirely.
	for registry, a := range auths {
		auth, err := a.decode()
		if err != nil {
			return fmt.Errorf("read pull secret %s/%s: credentials for %s: %w", secret.Namespace, secret.Name, registry, err)
		}
		key := registryKey(registry)
		found[key] = append(found[key], Credential{auth, Source{secret.Namespace, secret.Name, string(secret.UID), hashAuth(auth)}})
	}
	for key, list := range found {
		k[key] = append(k[key], list...)
	}
	return nil
}

func hashAuth(auth runtime.RegistryAuth) string { return hash(auth.Username + "\x00" + auth.Password) }

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

func (a dockerAuth) decode() (runtime.RegistryAuth, error) {
	if a.Auth == "" {
		return runtime.RegistryAuth{Username: a.Username, Password: a.Password}, nil
	}
	// Some tools leave out the padding.
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimSpace(a.Auth), "="))
	if err != nil {
		return runtime.RegistryAuth{}, err
	}
	user, password, ok := strings.Cut(string(b), ":")
	if !ok {
		return runtime.RegistryAuth{}, errors.New("auth must be the base64 of USERNAME:PASSWORD")
	}
	return runtime.RegistryAuth{Username: user, Password: password}, nil
}

// registryKey reduces the spellings that docker login leaves to HOST[:PORT][/PATH].
func registryKey(s string) string {
	_, rest, ok := strings.Cut(s, "://")
	if !ok {
		rest = s
	}
	host, repository, _ := strings.Cut(rest, "/")
	repository += "/"
	for _, version := range []string{"v1/", "v2/"} {
		repository = strings.TrimPrefix(repository, version)
	}
	if host == "index.docker.io" || host == "registry-1.docker.io" {
		host = "docker.io"
	}
	return strings.TrimRight(host+"/"+repository, "/")
}

// Lookup returns the credentials that match an image, the most specific first. As in kubelet, each label of a
// host may have wildcards (*.example.com), the ports must be equal, and a path must be a prefix of the
// repository.
func (k Keyring) Lookup(named reference.Named) []Credential { return k.lookup(named.Name()) }

func (k Keyring) lookup(name string) []Credential {
	var keys []string
	for key := range k {
		if fits(key, name) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	slices.Reverse(keys)
	var out []Credential
	for _, key := range keys {
		out = append(out, k[key]...)
	}
	return out
}

func fits(key, name string) bool {
	keyHost, keyPath, _ := strings.Cut(key, "/")
	host, repository, _ := strings.Cut(name, "/")
	keyHost, keyPort := splitPort(keyHost)
	host, port := splitPort(host)
	keyParts, parts := strings.Split(keyHost, "."), strings.Split(host, ".")
	if keyPort != port || len(keyParts) != len(parts) || !strings.HasPrefix(repository, keyPath) {
		return false
	}
	for i, pattern := range keyParts {
		if ok, err := path.Match(pattern, parts[i]); !ok || err != nil {
			return false
		}
	}
	return true
}

func splitPort(hostPort string) (host, port string) {
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		return hostPort, ""
	}
	return host, port
}
