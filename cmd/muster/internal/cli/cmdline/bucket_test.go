package cmdline_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

func TestBucketFlagsAreCompletedFromTheEnvironment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("[default]\naws_access_key_id=filed\naws_secret_access_key=s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const keys = "AWS_ACCESS_KEY_ID=exported AWS_SECRET_ACCESS_KEY=s "
	for _, test := range []struct{ variables, flags, want string }{
		{keys, "--backup-s3-region eu-central-1", "https://s3.eu-central-1.amazonaws.com aws_access_key_id = exported"},
		{keys + "AWS_REGION=cn-north-1", "", "https://s3.cn-north-1.amazonaws.com.cn aws"},
		{keys + "AWS_REGION=eu-west-1 AWS_ENDPOINT_URL=https://s3.test", "", "https://s3.test aws"},
		{keys, "--backup-s3-endpoint https://s3.test --backup-s3-credentials-file " + file, "https://s3.test aws_access_key_id = filed"},
		{keys, "--backup-s3-region fr-par", "needs --backup-s3-endpoint"},
		{"AWS_ACCESS_KEY_ID=exported", "--backup-s3-region eu-west-1", "export both"},
		{"", "--backup-s3-region eu-west-1", "needs credentials"},
	} {
		for name := range strings.FieldsSeq("ACCESS_KEY_ID SECRET_ACCESS_KEY REGION DEFAULT_REGION ENDPOINT_URL ENDPOINT_URL_S3") {
			t.Setenv("AWS_"+name, "")
		}
		for variable := range strings.FieldsSeq(test.variables) {
			name, value, _ := strings.Cut(variable, "=")
			t.Setenv(name, value)
		}
		c := &cobra.Command{}
		c.SetIn(strings.NewReader(""))
		var flags cmdline.BucketFlags
		flags.Add(c)
		if err := c.ParseFlags(strings.Fields(test.flags)); err != nil {
			t.Fatal(err)
		}
		config, err := flags.Resolve(c, "s3://backups/prod")
		got := fmt.Sprintln(config.S3.Endpoint, config.S3.Credentials, err)
		if !strings.Contains(got, test.want) || config.S3.CredentialsFile != "" {
			t.Errorf("%s %s: got %s, want %s", test.variables, test.flags, got, test.want)
		}
	}
}
