package storage

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/musterhq/muster/internal/userfile"
)

// maxFileSize limits the credentials file and the CA file, in bytes.
const maxFileSize = 1 << 20

// S3Config configures access to a bucket. There is no default endpoint, and credentials come from the
// environment or a cloud metadata service only with CredentialChain.
type S3Config struct {
	// Endpoint is a URL without a path.
	Endpoint string
	// Region of the bucket; if empty, it is queried from the endpoint.
	Region string
	// CredentialsFile has the format of ~/.aws/credentials. It is read on each use.
	CredentialsFile string
	// CredentialChain uses the default credential chain of the AWS SDKs instead of CredentialsFile.
	CredentialChain bool
	// Addressing is auto, path or virtual-host; auto if empty.
	Addressing string
	// CAFile holds the endpoint's CA certificates in PEM; empty uses the system CAs.
	CAFile string
	// Credentials and CA are the content of such files. Each replaces its file.
	Credentials, CA string
}

// HasCredentials reports whether any source of credentials is set.
func (c S3Config) HasCredentials() bool {
	return c.CredentialChain || c.CredentialsFile != "" || c.Credentials != ""
}

// HasSessionToken reports whether Credentials are temporary.
func (c S3Config) HasSessionToken() bool {
	keys, _ := parseCredentials(c.Credentials, "")
	return keys[keyToken] != ""
}

// ProfileRegion returns the region that the credentials' profile names, or "".
func (c S3Config) ProfileRegion() string {
	keys, _ := c.keys() // Any use of the credentials reports the error.
	return keys[keyRegion]
}

// Inline returns the configuration with the content of its files instead of their paths, for use on another machine.
func (c S3Config) Inline() (S3Config, error) {
	if c.CredentialsFile != "" {
		keys, err := c.keys()
		if err != nil {
			return c, err
		}
		c.Credentials = FormatCredentials(keys[keyID], keys[keySecret], keys[keyToken])
		c.CredentialsFile = ""
	}
	if c.CAFile != "" {
		text, _, err := c.authorities()
		if err != nil {
			return c, err
		}
		c.CA = string(text)
		c.CAFile = ""
	}
	return c, nil
}

// AWSEndpoint returns the endpoint of an AWS region, or "" if the text is not the name of such a region.
func AWSEndpoint(region string) string {
	switch {
	case !awsRegion.MatchString(region):
		return ""
	case strings.HasPrefix(region, "cn-"):
		return "https://s3." + region + ".amazonaws.com.cn"
	}
	return "https://s3." + region + ".amazonaws.com"
}

// awsRegion does not match the regions of most other providers, such as fr-par, nyc3 or us-west-004.
var awsRegion = regexp.MustCompile(`^[a-z]{2}(-gov)?-[a-z]{4,}-[1-9][0-9]?$`)

// addressing maps S3Config.Addressing to the client's setting.
var addressing = map[string]minio.BucketLookupType{
	"": minio.BucketLookupAuto, "auto": minio.BucketLookupAuto, "path": minio.BucketLookupPath, "virtual-host": minio.BucketLookupDNS,
}

// check validates the configuration and returns the endpoint.
func (c S3Config) check() (*url.URL, error) {
	if c.Endpoint == "" || !c.HasCredentials() {
		err := errors.New("an S3 bucket needs --backup-s3-endpoint and --backup-s3-credentials-file, or --backup-s3-credential-chain instead of the file")
		if c.Endpoint == "" {
			return nil, &Fault{Field: FieldEndpoint, Reason: "a bucket needs an endpoint, or for AWS a region such as eu-central-1", Err: err}
		}
		return nil, &Fault{Field: FieldCredentials, Reason: "a bucket needs credentials", Err: err}
	}
	if c.CredentialsFile+c.Credentials != "" && c.CredentialChain {
		return nil, errors.New("set only one of --backup-s3-credentials-file and --backup-s3-credential-chain")
	}
	if _, ok := addressing[c.Addressing]; !ok {
		return nil, badFlag(FieldAddressing, "backup-s3-addressing", "must be auto, path or virtual-host")
	}
	u, err := url.Parse(c.Endpoint)
	if err != nil || (u.Scheme != "https" && u.Scheme != "http") || u.Hostname() == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return nil, badFlag(FieldEndpoint, "backup-s3-endpoint", "must be a URL without a user or a path, such as https://s3.eu-central-1.amazonaws.com")
	}
	if u.Scheme == "http" && c.CAFile+c.CA != "" {
		return nil, badFlag(FieldCA, "backup-s3-ca-file", "needs an endpoint that begins with https://")
	}
	if c.Addressing == "virtual-host" && net.ParseIP(u.Hostname()) != nil {
		return nil, badFlag(FieldAddressing, "backup-s3-addressing", "virtual-host needs an endpoint with a DNS name, not an IP address")
	}
	return u, nil
}

func (c S3Config) credentials() (*credentials.Credentials, error) {
	if c.CredentialChain {
		// Fail here, because the client would retry.
		keys := credentials.New(&chain{})
		_, err := keys.GetWithContext(nil)
		return keys, err
	}
	keys, err := c.keys()
	if err != nil {
		return nil, err
	}
	return credentials.NewStaticV4(keys[keyID], keys[keySecret], keys[keyToken]), nil
}

// keys returns the values of Credentials, or else of CredentialsFile.
func (c S3Config) keys() (map[string]string, error) {
	text, err := contentOrFile(c.Credentials, c.CredentialsFile)
	if err != nil {
		return nil, fmt.Errorf("read S3 credentials: %w", err)
	}
	keys, err := parseCredentials(string(text), os.Getenv("AWS_PROFILE"))
	if err != nil {
		err = fmt.Errorf("read S3 credentials from %s: %w", cmp.Or(c.CredentialsFile, "backup-s3-credentials-file"), err)
		return nil, &Fault{Field: FieldCredentials, Reason: "the credentials need an access key and a secret key", Err: err}
	}
	return keys, nil
}

// authorities returns the text and the certificates of CA, or else of CAFile.
func (c S3Config) authorities() ([]byte, *x509.CertPool, error) {
	text, err := contentOrFile(c.CA, c.CAFile)
	if err != nil {
		return nil, nil, fmt.Errorf("read S3 CA file: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		err := fmt.Errorf("read S3 CA file: %s contains no PEM certificate", cmp.Or(c.CAFile, "backup-s3-ca-file"))
		return nil, nil, &Fault{Field: FieldCA, Reason: "the text contains no PEM certificate", Err: err}
	}
	return text, pool, nil
}

func contentOrFile(content, path string) ([]byte, error) {
	if content != "" {
		return userfile.Text([]byte(content)), nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	raw, err := io.ReadAll(io.LimitReader(file, maxFileSize))
	return userfile.Text(raw), err
}
