package image

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/distribution/reference"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/userfile"
)

// The names of Docker's credential files. The legacy file has only the content of "auths".
const (
	configFile = "config.json"
	legacyFile = ".dockercfg"
)

// NodeCredentials are the registry credentials in the kubelet's files, which every pod may use. The files are
// read for each lookup, so changes apply immediately. It is safe for concurrent use.
type NodeCredentials struct {
	paths  []string
	logger *slog.Logger
	logged atomic.Value // the last logged problem
}

// NewNodeCredentials searches the kubelet's locations, in its order.
func NewNodeCredentials(kubeletDir string, logger *slog.Logger) *NodeCredentials {
	home, _ := os.UserHomeDir() // systemd sets no HOME, so root's own login is not shared with pods.
	n := &NodeCredentials{logger: logger}
	for _, dir := range []string{kubeletDir, "", filepath.Join(home, ".docker"), "/.docker"} {
		n.paths = append(n.paths, filepath.Join(dir, configFile))
	}
	for _, dir := range []string{kubeletDir, "", home, "/"} {
		n.paths = append(n.paths, filepath.Join(dir, legacyFile))
	}
	return n
}

// fromFiles returns the node's credentials for an image, and records an event if a file cannot be used.
func (p *Providers) fromFiles(image reference.Named, notify Notify) []Credential {
	if p == nil || p.Files == nil {
		return nil
	}
	keyring, err := p.Files.read()
	if err != nil {
		notify(corev1.EventTypeWarning, "NodeCredentialsIgnored", "The node's registry credentials cannot be used: "+shorten(err.Error()))
	}
	return keyring.Lookup(image)
}

// ForMirror returns the most specific credential for a mirror's HOST/REPOSITORY, or nil.
func (n *NodeCredentials) ForMirror(repository string) *runtime.RegistryAuth {
	keyring, _ := n.read()
	if found := keyring.lookup(repository); len(found) > 0 {
		return &found[0].Auth
	}
	return nil
}

// read returns the credentials of the first valid file, as the kubelet does, and the problems on the way.
func (n *NodeCredentials) read() (keyring Keyring, problems error) {
	for _, path := range n.paths {
		var err error
		// A config.json in the working directory usually belongs to another program.
		if keyring, err = readCredentials(path); !errors.Is(err, fs.ErrNotExist) && path != configFile {
			problems = errors.Join(problems, err)
		}
		if keyring != nil {
			break
		}
	}
	if text := fmt.Sprint(problems); n.logged.Swap(text) != text && problems != nil {
		n.logger.Warn("the node's registry credentials cannot be used", "path", filepath.Dir(n.paths[0]), "error", problems)
	}
	return keyring, problems
}

// readCredentials returns nil for an invalid file. A valid file can have an error too, about unusable entries.
func readCredentials(path string) (Keyring, error) {
	text, err := userfile.Read(path)
	if err != nil {
		return nil, err
	}
	var config struct {
		dockerConfig
		Store   string            `json:"credsStore"`
		Helpers map[string]string `json:"credHelpers"`
	}
	var into any = &config
	if filepath.Base(path) == legacyFile {
		into = &config.Auths
	}
	if err := json.Unmarshal(text, into); err != nil {
		return nil, invalidJSON(path, text, err)
	}
	keyring := Keyring{}
	for registry, entry := range config.Auths {
		auth, err := entry.decode()
		if err != nil {
			return nil, fmt.Errorf("%s: credentials for %s: %w", path, registry, err)
		}
		if key := registryKey(registry); auth != (runtime.RegistryAuth{}) {
			keyring[key] = append(keyring[key], Credential{Auth: auth})
		}
	}
	if len(keyring) == 0 && (config.Store != "" || len(config.Helpers) > 0) {
		return keyring, fmt.Errorf(`%s names a credential helper, which nodes do not run; put the credentials in "auths"`, path)
	}
	return keyring, nil
}

// invalidJSON omits the parser's message, which quotes a character that may belong to a password.
func invalidJSON(path string, text []byte, err error) error {
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return fmt.Errorf("%s does not have the format that `docker login` writes", path)
	}
	line := 1 + strings.Count(string(text[:max(syntax.Offset-1, 0)]), "\n")
	return fmt.Errorf("%s:%d: invalid JSON%s", path, line, userfile.Cause(text, 1, line))
}
