//go:build long

package git_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/poll"
)

// sopsFixture returns a key, or a file that the real sops has encrypted.
func (s *source) sopsFixture(name string) string {
	return harness.ReadFile(s.t, filepath.Join(harness.Root(), "cmd/muster/internal/application/gitsource/sops/testdata", name))
}

// ageKey returns the recipient and the private key in an identity file.
func (s *source) ageKey(name string) (recipient, private string) {
	words := strings.Fields(s.sopsFixture(name))
	return words[len(words)-2], words[len(words)-1]
}

func (s *source) secretValue(name, key string) string {
	s.t.Helper()
	return s.kubectl("get", "secret", name, "-o", `go-template={{index .data "`+key+`" | base64decode}}`)
}

func TestSOPSFilesDeployInEachFormat(t *testing.T) {
	s := sharedSource(t, "sops")
	s.repository.Commit("first", files{
		"apps/web/compose.yaml": composeFile("web", "env_file: .env", "environment: ['URL=postgres://db/${PASSWORD}']", "secrets: [key]",
			"volumes: ['./config:/config:ro', './values.json:/values.json:ro']") + "secrets: {key: {file: ./key}}",
		"apps/web/.env.sops":              s.sopsFixture("encrypted/recipients.env"),
		"apps/web/key.enc":                s.sopsFixture("encrypted/binary.enc"),
		"apps/web/values.json":            s.sopsFixture("encrypted/all.json"),
		"apps/web/config/values.enc.yaml": s.sopsFixture("encrypted/all.yaml"),
		"apps/plain/.sops.yaml":           "creation_rules: [{age: age1abc}]",
		"apps/plain/secret.enc.yaml":      s.sopsFixture("encrypted/comment.yaml"),
		"apps/kustomize/kustomization.yaml": "namePrefix: k-\nresources: [secret.yaml]\ngeneratorOptions: {disableNameSuffixHash: true}\n" +
			"secretGenerator: [{name: generated, envs: [values.env]}]",
		"apps/kustomize/secret.sops.yaml": s.sopsFixture("encrypted/mac-only.yaml"),
		"apps/kustomize/values.env":       s.sopsFixture("encrypted/unencrypted-regex.env"),
	})
	s.add("--path=apps/*", "--age-key-file", s.file(s.sopsFixture("key.txt")))
	expectText(t, s.shell("web", `echo "$PASSWORD $QUOTED $URL"; cat /values.json /config/values.yaml; head -c 13 /run/secrets/key`),
		"canary-dotenv a b=c postgres://db/canary-dotenv", "canary-json", "canary-yaml", "canary-binary")
	expectText(t, s.secretValue("database", "password"), "canary-manifest")
	expectText(t, s.secretValue("k-database", "password"), "canary-manifest")
	expectText(t, s.secretValue("k-generated", "PASSWORD"), "canary-dotenv")

	// SOPS encrypts the same values differently each time.
	expectSame := s.remember("pods", deployed)
	s.deploy(files{"apps/web/.env.sops": s.sopsFixture("encrypted/all.env")})
	expectSame()

	s.repository.Commit("mistake", files{"apps/web/compose.yaml": composeFile("web", "mem_limit: ${PASSWORD}")})
	s.syncFails("mem_limit")
	_, private := s.ageKey("key.txt")
	expectNoCredentials(s, private, "canary-dotenv", "canary-json", "canary-yaml", "canary-binary", "canary-manifest", "canary comment")
}

func TestUndecryptableSOPSFilesDeployNothing(t *testing.T) {
	s := sharedSource(t, "sops-errors")
	recipient, private := s.ageKey("key.txt")
	otherRecipient, otherPrivate := s.ageKey("second-key.txt")
	env := s.sopsFixture("encrypted/all.env")
	secret := s.sopsFixture("encrypted/regex.yaml")
	s.repository.Commit("first", files{"apps/other/all.yaml": configMap("other", "1")})
	s.add("--path=apps/*")

	s.repository.Commit("secrets", files{
		"apps/web/compose.yaml":  composeFile("web", "environment: [PASSWORD]"),
		"apps/web/.env.enc":      env,
		"apps/plain/secret.yaml": secret,
	})
	s.syncFails("the source has no age key", ".env.enc", "secret.yaml")
	s.mustGit("add", "--wait=false", "--age-key-file", s.file(otherPrivate))
	s.syncFails("for " + recipient + ", but the source has the key of " + otherRecipient)
	s.expectAbsent("deployment/web", "secret/database")

	// The new key needs no new commit.
	s.mustGit("add", "--yes", "--age-key-file", s.file(private))
	expectText(t, s.shell("web", "echo $PASSWORD"), "canary-dotenv")
	expectSame := s.remember("pods,secrets", deployed)

	s.repository.Commit("change a byte", files{
		"apps/web/.env.enc":      strings.Replace(env, "\nUSER=", "\nUSES=", 1),
		"apps/plain/secret.yaml": strings.Replace(secret, "database", "databasf", 1),
	})
	s.syncFails("sops edit")
	s.expectFailures(map[string]string{"apps/web": "was changed after its encryption", "apps/plain": "its MAC does not match"})
	s.repository.Commit("use other keys", files{
		"apps/web/.env.enc":      strings.ReplaceAll(env, "sops_age", "sops_pgp"),
		"apps/plain/secret.yaml": strings.Replace(secret, "age:", "kms:", 1),
	})
	s.syncFails("supports only age keys")
	s.expectFailures(map[string]string{"apps/web": "only for PGP", "apps/plain": "only for AWS KMS"})
	expectSame()
	expectNoCredentials(s, private, otherPrivate, "canary-dotenv", "canary-manifest")
}

func TestRestoredClusterHasTheAgeKeys(t *testing.T) {
	cluster := harness.NewCluster(t, 1, 1)
	s := newSource(t, cluster, "restored")
	s.repository.Commit("first", files{"all.yaml": configMap("settings", "1")})
	added := s.add("--age-key-file", s.file(s.sopsFixture("key.txt")), "--new-age-key")
	generated := regexp.MustCompile(`age1\w+`).FindString(added)
	supplied, _ := s.ageKey("key.txt")
	s.sync()
	backup := filepath.Join(t.TempDir(), "backup.snap")
	s.muster("backup", "save", backup, "--encrypt=false")
	address := cluster.MustKubectl(t, "get", "endpointslices", "kubernetes", "-o", "jsonpath={.endpoints[0].addresses[0]}")

	cluster.MustDev(t, "kill", "server1")
	cluster.MustDev(t, "kill", "node1/agent")
	s.cluster = &harness.Cluster{Name: cluster.Name, Dir: filepath.Join(cluster.Dir, "restored")}
	identity := []string{"--name", "server1", "--advertise-address", strings.TrimSpace(address), "--data-dir", s.cluster.Dir}
	cluster.MustExec(t, "server1", append([]string{harness.Muster(), "backup", "restore-cluster", backup}, identity...)...)
	cluster.Background(t, "server1", append([]string{"server"}, identity...)...)
	poll.NoError(t, func() error {
		_, err := s.tryKubectl("get", "nodes")
		return err
	})
	node := filepath.Join(cluster.Dir, "node1")
	cluster.Background(t, "node1", "agent", "--join", s.cluster.Token(t, "--role", "node"), "--name", "node1", "--data-dir", node,
		"--containerd", filepath.Join(node, "containerd", "containerd.sock"), "--cgroup-parent", "/muster-dev/"+cluster.Name+"/node1")

	// A new runner cannot have the key in its memory.
	s.kubectl("delete", "pods", "--selector", gitstatus.Label)
	s.kubectl("rollout", "status", "deployment/"+gitstatus.Name(s.name))
	s.deploy(files{"secret.enc.yaml": s.sopsFixture("encrypted/regex.yaml")})
	expectText(t, s.secretValue("database", "password"), "canary-manifest")
	expectText(t, s.muster("git", "status", s.name), supplied+" "+generated+"\n")
}
