package gitsource

import (
	"errors"
	"fmt"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unattended"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/checkout"
)

// ValidateDomains checks the form of the values of --domain.
func ValidateDomains(domains []string) error {
	for _, domain := range domains {
		if !strings.Contains(domain, "=") {
			return fmt.Errorf("--domain %q: use SERVICE[:PORT]=HOST, or an empty value to remove all domains", domain)
		}
	}
	return nil
}

// ValidateFingerprints checks the form of the values of --host-key.
func ValidateFingerprints(fingerprints []string) error {
	for _, fingerprint := range fingerprints {
		if !strings.HasPrefix(fingerprint, "SHA256:") {
			return errors.New("--host-key needs a fingerprint that begins with SHA256:, as `ssh-keygen -l` prints it; for a whole key, use --known-hosts-file")
		}
	}
	return nil
}

// ValidateCA keeps a private key out of a source's settings.
func ValidateCA(pem string) error {
	if strings.Contains(pem, "PRIVATE KEY-----") {
		return errors.New("--ca-file contains a private key, which would be visible in the source's settings: supply only certificates")
	}
	return nil
}

// ValidateEnvFile checks a source's variables. Its errors quote no value.
func ValidateEnvFile(content []byte) error {
	rejection, isRejected := errors.AsType[*checkout.Error](checkout.CheckContent(".env", content))
	if isRejected {
		return fmt.Errorf("--env-file is not plain text (%s): decrypt the file, and pipe the result to --env-file -", rejection.Reason)
	}
	_, err := unattended.ParseVariables(content)
	return err
}
