package image

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	kubeletv1 "k8s.io/kubelet/config/v1"

	"github.com/musterhq/muster/internal/userfile"
)

// The API groups of the configuration and of the providers' protocol.
const (
	configGroup   = "kubelet.config.k8s.io"
	providerGroup = "credentialprovider.kubelet.k8s.io"
)

// Provider is a valid entry of kubelet's CredentialProviderConfig.
type Provider struct {
	kubeletv1.CredentialProvider
	Binary string
}

// ReadProviders reads a CredentialProviderConfig file, or a directory of such files. The providers' binaries
// must be in binDir.
func ReadProviders(config, binDir string) ([]Provider, error) {
	files, err := configFiles(config)
	if err != nil {
		return nil, err
	}
	if binDir, err = filepath.Abs(binDir); err != nil { // A bare name would be looked up on the PATH.
		return nil, err
	}
	var out []Provider
	for _, file := range files {
		entries, err := readConfig(file)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			p := Provider{entry, filepath.Join(binDir, entry.Name)}
			if err := p.check(out); err != nil {
				return nil, fmt.Errorf("%s: provider %q: %w", file, p.Name, err)
			}
			out = append(out, p)
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("%s defines no providers", config)
	}
	return out, nil
}

func configFiles(config string) (files []string, err error) {
	if info, err := os.Stat(config); err != nil || !info.IsDir() {
		return []string{config}, err
	}
	entries, err := os.ReadDir(config)
	for _, e := range entries {
		if !e.IsDir() && slices.Contains([]string{".json", ".yaml", ".yml"}, filepath.Ext(e.Name())) {
			files = append(files, filepath.Join(config, e.Name()))
		}
	}
	return files, err
}

func readConfig(file string) ([]kubeletv1.CredentialProvider, error) {
	text, err := userfile.Read(file)
	if err != nil {
		return nil, err
	}
	var config kubeletv1.CredentialProviderConfig
	if err := userfile.Unmarshal(text, file, &config); err != nil {
		return nil, err
	}
	if config.Kind != "CredentialProviderConfig" || !knownVersion(config.APIVersion, configGroup) {
		return nil, fmt.Errorf("%s: expected kind CredentialProviderConfig and apiVersion %s/v1", file, configGroup)
	}
	return config.Providers, nil
}

// knownVersion accepts the older versions too, whose fields are a subset of v1's.
func knownVersion(apiVersion, group string) bool {
	return slices.Contains([]string{group + "/v1", group + "/v1beta1", group + "/v1alpha1"}, apiVersion)
}

func (p Provider) check(earlier []Provider) error {
	switch {
	case slices.Contains([]string{"", ".", ".."}, p.Name) || strings.ContainsAny(p.Name, "/ "):
		return errors.New("name must be the file name of the provider's binary")
	case slices.ContainsFunc(earlier, func(o Provider) bool { return o.Name == p.Name }):
		return errors.New("name is used twice")
	case !knownVersion(p.APIVersion, providerGroup):
		return fmt.Errorf("apiVersion must be %s/v1, v1beta1 or v1alpha1", providerGroup)
	case len(p.MatchImages) == 0:
		return errors.New("matchImages is required")
	case p.DefaultCacheDuration == nil || p.DefaultCacheDuration.Duration < 0:
		return errors.New("defaultCacheDuration is required, and must not be negative")
	}
	for _, pattern := range p.MatchImages {
		if _, err := url.Parse("https://" + pattern); err != nil || pattern == "" || strings.Contains(pattern, "://") {
			return fmt.Errorf("matchImages: %q is not HOST[:PORT][/PATH]", pattern)
		}
	}
	if err := p.checkToken(); err != nil {
		return fmt.Errorf("tokenAttributes: %w", err)
	}
	_, err := exec.LookPath(p.Binary)
	return err
}

func (p Provider) checkToken() error {
	t := p.TokenAttributes
	switch {
	case t == nil:
		return nil
	case p.APIVersion != providerGroup+"/v1":
		return fmt.Errorf("the provider's apiVersion must be %s/v1", providerGroup)
	case t.ServiceAccountTokenAudience == "" || t.RequireServiceAccount == nil:
		return errors.New("serviceAccountTokenAudience and requireServiceAccount are required")
	case t.CacheType != kubeletv1.TokenServiceAccountTokenCacheType && t.CacheType != kubeletv1.ServiceAccountServiceAccountTokenCacheType:
		return errors.New("cacheType must be Token or ServiceAccount")
	case !*t.RequireServiceAccount && len(t.RequiredServiceAccountAnnotationKeys) > 0:
		return errors.New("requiredServiceAccountAnnotationKeys needs requireServiceAccount: true")
	}
	return nil
}
