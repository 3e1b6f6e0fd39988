package storage_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// mockAWS serves S3 and every source of credentials. Each source has its own name as the access key ID.
type mockAWS struct {
	url, home string
	signed    atomic.Pointer[http.Request] // the last S3 request
	issued    atomic.Int32
	lifetime  time.Duration
}

// newMockAWS replaces the environment, so that every endpoint is the mock's.
func newMockAWS(t *testing.T, lifetime time.Duration) *mockAWS {
	m := &mockAWS{home: t.TempDir(), lifetime: lifetime}
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	m.url = server.URL
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", m.home)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", m.url+"/")
	t.Setenv("AWS_ENDPOINT_URL_STS", m.url+"/sts")
	return m
}

func (m *mockAWS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	issue := func(format, id string) {
		m.issued.Add(1)
		fmt.Fprintf(w, format, id, time.Now().Add(m.lifetime).Format(time.RFC3339))
	}
	const role = `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "s", "Token": "t", "Expiration": %q}`
	session := r.Header.Get("X-aws-ec2-metadata-token") == "session"
	switch path := r.URL.Path; {
	case strings.HasPrefix(r.Header.Get("Authorization"), "AWS4"):
		m.signed.Store(r)
		_, _ = io.WriteString(w, "<ListBucketResult></ListBucketResult>")
	case path == "/latest/api/token":
		_, _ = io.WriteString(w, "session")
	case path == "/latest/meta-data/iam/security-credentials/" && session:
		_, _ = io.WriteString(w, "role")
	case path == "/latest/meta-data/iam/security-credentials/role" && session:
		issue(role, "instance")
	case path == "/container":
		issue(role, "container")
	case path == "/sts" && r.FormValue("WebIdentityToken") == "jwt":
		issue(`<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
<AccessKeyId>%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey><Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, "web")
	default:
		w.WriteHeader(http.StatusForbidden)
	}
}

func (m *mockAWS) open(t *testing.T, s3 storage.S3Config) storage.Storage {
	s3.Endpoint, s3.Region, s3.CredentialChain = cmp.Or(s3.Endpoint, m.url), "region", true
	place, err := storage.New(storage.Config{Location: "s3://backups/prod", S3: s3})
	if err != nil {
		t.Fatal(err)
	}
	return place
}

func TestCredentialChain(t *testing.T) {
	const keys = "]\naws_access_key_id = file\naws_secret_access_key = hunter2\n"
	const web, container = "AWS_WEB_IDENTITY_TOKEN_FILE=DIR/token ", "AWS_CONTAINER_CREDENTIALS_FULL_URI=URL/container "
	const sso = "[default]\nsso_session = work\nsso_account_id = 1\nsso_role_name = admin\n"
	const process = `credential_process = echo {"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "s"}`
	for name, c := range map[string]struct{ env, credentials, config, key, problem string }{
		"environment":        {env: web + container + "AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY=s", credentials: "[default" + keys, key: "env"},
		"web identity":       {env: web + container, credentials: "[default" + keys, key: "web"},
		"credentials file":   {env: container, credentials: "[default" + keys, key: "file"},
		"config file":        {env: "AWS_PROFILE=prod", credentials: "[default]", config: "[profile prod" + keys, key: "file"},
		"container":          {env: container, credentials: "[other" + keys, config: "[default]\nregion = x", key: "container"},
		"SSO":                {env: container, config: sso, key: "container"},
		"SSO and a process":  {config: sso + process, key: "process"},
		"keys and a process": {credentials: "[default" + keys + process, key: "process"},
		"invalid process":    {config: "[default]\ncredential_process = echo hunter2", problem: "output of credential_process"},
		"instance":           {key: "instance"},
		"half a key":         {env: "AWS_ACCESS_KEY_ID=env", problem: "from the environment"},
		"missing token":      {env: "AWS_WEB_IDENTITY_TOKEN_FILE=DIR/none", problem: "from the web identity"},
		"unknown profile":    {env: "AWS_PROFILE=typo", credentials: "[default" + keys, problem: "the profile typo"},
		"invalid file":       {credentials: "[default]\nhunter2\n", problem: "the file is invalid"},
		"container denies":   {env: "AWS_CONTAINER_CREDENTIALS_FULL_URI=URL/other", problem: "container endpoint: 403"},
		"metadata disabled":  {env: "AWS_EC2_METADATA_DISABLED=true", problem: "no other source"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMockAWS(t, time.Hour)
			dir := filepath.Join(m.home, ".aws")
			_ = os.Mkdir(dir, 0o700)
			for file, content := range map[string]string{"credentials": c.credentials, "config": c.config, "token": "jwt"} {
				if content != "" {
					_ = os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600)
				}
			}
			for variable := range strings.FieldsSeq(c.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, strings.NewReplacer("DIR", dir, "URL", m.url).Replace(value))
			}
			_, err := m.open(t, storage.S3Config{}).List(t.Context(), nil)
			if c.problem != "" {
				if err == nil || !strings.Contains(err.Error(), c.problem) || strings.Contains(err.Error(), "hunter2") || m.issued.Load() > 0 {
					t.Errorf("%v, and %d credentials were issued", err, m.issued.Load())
				}
			} else if err != nil || !strings.Contains(m.signed.Load().Header.Get("Authorization"), "Credential="+c.key+"/") {
				t.Errorf("%v, or not signed by %s", err, c.key)
			}
		})
	}
}

// A volume's backup uses one client for longer than temporary credentials last.
func TestTemporaryCredentialsAreRenewed(t *testing.T) {
	for lifetime, renewed := range map[time.Duration]bool{time.Hour: false, -time.Hour: true} {
		m := newMockAWS(t, lifetime)
		if _, err := m.open(t, storage.S3Config{}).List(t.Context(), nil); err != nil || (m.issued.Load() > 1) != renewed {
			t.Errorf("lifetime %v: %d credentials were issued, %v", lifetime, m.issued.Load(), err)
		}
	}
}

// The mock is the HTTP proxy too, so no name is resolved.
func TestAddressingThroughProxy(t *testing.T) {
	m := newMockAWS(t, time.Hour)
	t.Setenv("HTTP_PROXY", m.url)
	for style, want := range map[string]string{"": "s3.test/backups/", "path": "s3.test/backups/", "virtual-host": "backups.s3.test/"} {
		if _, err := m.open(t, storage.S3Config{Endpoint: "http://s3.test", Addressing: style}).List(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		if r := m.signed.Load(); r.Host+r.URL.Path != want {
			t.Errorf("style %q requested %s, want %s", style, r.URL, want)
		}
	}
}

func TestInvalidS3Settings(t *testing.T) {
	for want, s3 := range map[string]storage.S3Config{
		"set only one":   {Endpoint: "https://s3.test", CredentialChain: true, CredentialsFile: "file"},
		"must be auto":   {Endpoint: "https://s3.test", CredentialChain: true, Addressing: "dns"},
		"DNS name":       {Endpoint: "https://192.0.2.1", CredentialChain: true, Addressing: "virtual-host"},
		"S3 bucket need": {Endpoint: "https://s3.test"},
	} {
		if _, err := storage.New(storage.Config{Location: "s3://backups", S3: s3}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", s3, err)
		}
	}
}
