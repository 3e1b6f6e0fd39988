package storage

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/musterhq/muster/internal/transport/egress"
)

const (
	// sourceTimeout bounds one request for credentials, and chainTimeout all sources together.
	sourceTimeout, chainTimeout = 10 * time.Second, time.Minute
	// maxCredentialsAge is how long credentials are reused.
	maxCredentialsAge = 5 * time.Minute
)

// chain is the default credential chain of the AWS SDKs. The S3 client's own chain hides all errors, and
// continues with another identity or with none. Here, a configured source that fails is an error.
type chain struct{ refresh time.Time }

// IsExpired implements credentials.Provider.
func (c *chain) IsExpired() bool { return !time.Now().Before(c.refresh) }

// RetrieveWithCredContext implements credentials.Provider.
func (c *chain) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return c.Retrieve()
}

// Retrieve implements credentials.Provider.
func (c *chain) Retrieve() (credentials.Value, error) {
	type result struct {
		value credentials.Value
		err   error
	}
	done := make(chan result, 1)
	go func() { // A credential_process may never exit.
		source, value, err := firstSource()
		if err == nil && (value.AccessKeyID == "" || value.SecretAccessKey == "") {
			err = errors.New("the access key ID or the secret access key is missing")
		}
		if err != nil {
			err = fmt.Errorf("get S3 credentials from %s: %w", source, err)
		}
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		age := maxCredentialsAge
		if !r.value.Expiration.IsZero() {
			age = min(age, time.Until(r.value.Expiration)/2)
		}
		if r.err == nil {
			c.refresh = time.Now().Add(age)
		}
		return r.value, r.err
	case <-time.After(chainTimeout):
		return credentials.Value{}, fmt.Errorf("get S3 credentials: no result within %v; check the profile's credential_process", chainTimeout)
	}
}

// firstSource reads the first source that is configured.
func firstSource() (name string, value credentials.Value, err error) {
	// The library chooses among web identity, container and instance metadata by the same variables.
	fetch := func(endpoint string, transport *http.Transport) (credentials.Value, error) {
		defer transport.CloseIdleConnections()
		return (&credentials.IAM{Endpoint: strings.TrimSuffix(endpoint, "/"), Client: &http.Client{Transport: transport, Timeout: sourceTimeout}}).Retrieve()
	}
	if os.Getenv("AWS_ACCESS_KEY_ID")+os.Getenv("AWS_SECRET_ACCESS_KEY") != "" {
		value, err = new(credentials.EnvAWS).Retrieve()
		return "the environment", value, err
	}
	if os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" {
		value, err = fetch(os.Getenv("AWS_ENDPOINT_URL_STS"), &http.Transport{Proxy: egress.Proxy})
		return "the web identity", value, err
	}
	if name, value, err = sharedFiles(); name != "" {
		return name, value, err
	}
	// The remaining endpoints are local to the machine, so a proxy would return its own credentials.
	if os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "" {
		value, err = fetch("", &http.Transport{})
		return "the container endpoint", value, err
	}
	const last = "instance metadata, because no other source is configured"
	if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return last, value, errors.New("AWS_EC2_METADATA_DISABLED is set")
	}
	value, err = fetch(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), &http.Transport{})
	return last, value, err
}

// sharedFiles reads a profile from the shared credentials and config files. name is empty if neither has
// credentials for the default profile.
func sharedFiles() (name string, value credentials.Value, err error) {
	home, _ := os.UserHomeDir()
	if u, err := user.Current(); home == "" && err == nil { // systemd sets no HOME for system services.
		home = u.HomeDir
	}
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	configSection := profile
	if profile != "default" {
		configSection = "profile " + profile
	}
	for _, file := range []struct{ path, section string }{
		{cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials")), profile},
		{cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config")), configSection},
	} {
		value, err = readProfile(file.path, file.section)
		if err != nil || value.AccessKeyID != "" {
			return file.path, value, err
		}
	}
	if profile != "default" {
		return "the profile " + profile, value, errors.New("the shared files have no access key or credential_process for it; role_arn and SSO are not supported")
	}
	return "", value, nil
}

// readProfile returns no credentials if the file or the section is missing. The library's own reader would fail on a
// profile with SSO settings, or sign in with the token that the AWS CLI has cached.
func readProfile(path, section string) (credentials.Value, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return credentials.Value{}, nil
	}
	if err != nil {
		return credentials.Value{}, err
	}
	file, err := ini.Load(text)
	if err != nil { // The error may quote a secret.
		return credentials.Value{}, errors.New("the file is invalid")
	}
	get := func(key string) string { return file.Section(section).Key(key).String() }
	if command := strings.Fields(get("credential_process")); len(command) > 0 {
		return runCredentialProcess(command)
	}
	return credentials.Value{
		AccessKeyID:     get(keyID),
		SecretAccessKey: get(keySecret),
		SessionToken:    get(keyToken),
		SignerType:      credentials.SignatureV4,
	}, nil
}

func runCredentialProcess(command []string) (credentials.Value, error) {
	process := exec.Command(command[0], command[1:]...)
	process.Stderr = os.Stderr
	output, err := process.Output()
	if err != nil {
		return credentials.Value{}, fmt.Errorf("run credential_process: %w", err)
	}
	var value credentials.Value                            // The process prints the names of these fields.
	if err := json.Unmarshal(output, &value); err != nil { // The error may quote a secret.
		return credentials.Value{}, errors.New("the output of credential_process is invalid")
	}
	value.SignerType = credentials.SignatureV4
	return value, nil
}
