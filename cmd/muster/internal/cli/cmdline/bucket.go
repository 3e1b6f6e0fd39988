package cmdline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// AboutBucket is part of the help of commands that have BucketFlags.
const AboutBucket = `S3 credentials come from --backup-s3-credentials-file, from the variables
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from a prompt. For AWS,
--backup-s3-region or AWS_REGION replaces --backup-s3-endpoint.`

// AddS3Flags adds the S3 flags, which servers and client commands share.
func AddS3Flags(c *cobra.Command, config *storage.S3Config) {
	f := c.Flags()
	f.StringVar(&config.Endpoint, "backup-s3-endpoint", "", "`URL` of the S3 endpoint for backups, such as https://s3.eu-central-1.amazonaws.com")
	f.StringVar(&config.Region, "backup-s3-region", "", "`REGION` of the S3 backup bucket (default: detected from the endpoint)")
	f.StringVar(&config.CredentialsFile, "backup-s3-credentials-file", "", "S3 credentials `FILE` with the lines \"aws_access_key_id = …\" and \"aws_secret_access_key = …\"")
	f.BoolVar(&config.CredentialChain, "backup-s3-credential-chain", false, "get S3 credentials as the AWS SDKs do: from the environment, a web identity, the shared files, the container endpoint or instance metadata")
	f.StringVar(&config.Addressing, "backup-s3-addressing", "", "`STYLE` of S3 URLs: path, virtual-host, or auto, which uses virtual-host for AWS, Google and Alibaba endpoints (default: auto)")
	f.StringVar(&config.CAFile, "backup-s3-ca-file", "", "PEM `FILE` with the CA certificate of the S3 endpoint (default: the system's CAs)")
}

// BucketFlags configure S3 for client commands.
type BucketFlags struct{ s3 storage.S3Config }

// Add adds the flags to c.
func (f *BucketFlags) Add(c *cobra.Command) { AddS3Flags(c, &f.s3) }

// CheckUnused rejects the flags. Call it when the location is not in S3.
func (f *BucketFlags) CheckUnused() error {
	if f.s3 != (storage.S3Config{}) {
		return UsageError(errors.New("the --backup-s3-* flags require an s3:// argument"))
	}
	return nil
}

// Resolve returns the configuration of a destination, or of a backup file in it. The result has the content of the
// credentials and of the CA, and no paths, so it is valid on other machines too. The user is prompted at most once.
func (f *BucketFlags) Resolve(c *cobra.Command, location string) (storage.Config, error) {
	if !storage.IsS3(location) {
		return storage.Config{Location: location}, f.CheckUnused()
	}
	if err := f.complete(c); err != nil {
		return storage.Config{}, err
	}
	config := storage.Config{Location: location, S3: f.s3}
	if _, err := storage.New(config); err != nil {
		return storage.Config{}, UsageError(err)
	}
	return config, nil
}

// complete reads the files, and takes what the flags omit from the environment or a prompt.
func (f *BucketFlags) complete(c *cobra.Command) (err error) {
	if f.s3.Endpoint == "" {
		f.s3.Region = cmp.Or(f.s3.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), f.s3.ProfileRegion())
		f.s3.Endpoint = cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), storage.AWSEndpoint(f.s3.Region))
	}
	if f.s3.Endpoint == "" {
		return UsageError(errors.New("an S3 bucket needs --backup-s3-endpoint, or for AWS --backup-s3-region, such as eu-central-1"))
	}
	if !f.s3.HasCredentials() {
		f.s3.Credentials, err = readCredentials(c)
	}
	if err == nil {
		f.s3, err = f.s3.Inline()
	}
	return err
}

// readCredentials returns the content of a credentials file, from the environment or a prompt.
func readCredentials(c *cobra.Command) (string, error) {
	id := strings.TrimSpace(os.Getenv("AWS_ACCESS_KEY_ID"))
	secret := strings.TrimSpace(os.Getenv("AWS_SECRET_ACCESS_KEY"))
	switch {
	case id != "" && secret != "":
		return storage.FormatCredentials(id, secret, strings.TrimSpace(os.Getenv("AWS_SESSION_TOKEN"))), nil
	case id != "" || secret != "":
		return "", UsageError(errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set: export both"))
	case !IsTerminal(c.InOrStdin()):
		return "", UsageError(errors.New("an S3 bucket needs credentials: export AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
			"or use --backup-s3-credentials-file or --backup-s3-credential-chain"))
	}
	id, err := promptForKey(c, "S3 access key ID")
	if err != nil {
		return "", err
	}
	secret, err = promptForKey(c, "S3 secret access key")
	return storage.FormatCredentials(id, secret, ""), err
}

func promptForKey(c *cobra.Command, name string) (string, error) {
	typed, err := ReadSecret(c, name+" (not shown): ")
	typed = strings.TrimSpace(typed)
	if err == nil && typed == "" {
		err = fmt.Errorf("the %s is empty", name)
	}
	return typed, err
}

// List returns the backups in a directory or a bucket, newest first. Call Resolve first.
func (f *BucketFlags) List(ctx context.Context, location string) ([]backupclient.Entry, error) {
	place, err := storage.New(storage.Config{Location: location, S3: f.s3})
	if err != nil {
		return nil, UsageError(err)
	}
	return backupclient.List(ctx, place)
}
