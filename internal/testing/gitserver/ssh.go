package gitserver

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"
)

// runSSHD gives sshd its accounts and its directory in a mount namespace, so that this machine needs neither.
const runSSHD = `
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/sshd
mount --bind "$1/passwd" /etc/passwd
export LD_LIBRARY_PATH="$0/usr/lib/$(uname -m)-linux-gnu"
exec "$0/usr/sbin/sshd" -i -e -f "$1/sshd_config"`

const sshdConfig = `
AllowUsers git
AuthenticationMethods publickey
AuthorizedKeysFile authorized_keys
DisableForwarding yes
StrictModes no
LogLevel ERROR
`

// KeyTypes returns the types of the host keys.
func KeyTypes() []string {
	return []string{ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoRSA}
}

func (s *Server) startSSH() string {
	if os.Geteuid() != 0 {
		s.t.Fatal("the SSH server needs root")
	}
	shell, err := exec.LookPath("git-shell")
	s.must(err)
	s.writeFile("passwd", fmt.Sprintf("git:*:0:0::%s:%s\nsshd:*:65534:65534::/run/sshd:/bin/false\n", s.directory, shell))
	config := sshdConfig
	for _, keyType := range KeyTypes() {
		config += fmt.Sprintf("HostKey %q\n", filepath.Join(s.directory, keyType))
	}
	unpacked := s.findOpenSSH()
	// Newer versions of OpenSSH consist of several programs.
	for option, program := range map[string]string{"SshdSessionPath": "sshd-session", "SshdAuthPath": "sshd-auth"} {
		path := filepath.Join(unpacked, "usr/lib/openssh", program)
		if _, err := os.Stat(path); err == nil {
			config += fmt.Sprintf("%s %q\n", option, path)
		}
	}
	s.writeFile("sshd_config", config)
	s.RotateHostKeys()
	return s.serveCommand("unshare", "--mount", "--propagation=private", "sh", "-ec", runSSHD, unpacked, s.directory)
}

// findOpenSSH searches the working directory and its parents for the unpacked package.
func (s *Server) findOpenSSH() string {
	directory, err := os.Getwd()
	s.must(err)
	for {
		unpacked := filepath.Join(directory, "build/hosts/sshd")
		if _, err := os.Stat(unpacked); err == nil {
			return unpacked
		}
		if directory == filepath.Dir(directory) {
			s.t.Fatal("OpenSSH is missing: run make debian-sshd")
		}
		directory = filepath.Dir(directory)
	}
}

// Authorize replaces the public keys that may read the repositories.
func (s *Server) Authorize(publicKeys ...string) {
	s.writeFile("authorized_keys", strings.Join(publicKeys, "\n")+"\n")
}

// RotateHostKeys replaces all host keys.
func (s *Server) RotateHostKeys() {
	for _, keyType := range KeyTypes() {
		private, _ := s.NewKey(keyType)
		s.writeFile(keyType, string(private))
	}
}

// KnownHost returns the line in known_hosts for one of KeyTypes.
func (s *Server) KnownHost(keyType string) string {
	address := s.sshAddress()
	private, err := os.ReadFile(filepath.Join(s.directory, keyType))
	s.must(err)
	signer, err := ssh.ParsePrivateKey(private)
	s.must(err)
	return knownhosts.Line([]string{address}, signer.PublicKey())
}

// NewKey generates a key of one of KeyTypes. It does not authorize the key.
func (s *Server) NewKey(keyType string) (private []byte, public string) {
	var key crypto.Signer
	var err error
	switch keyType {
	case ssh.KeyAlgoRSA:
		key, err = rsa.GenerateKey(rand.Reader, 2048)
	case ssh.KeyAlgoECDSA256:
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	default:
		_, key, err = ed25519.GenerateKey(nil)
	}
	s.must(err)
	block, err := ssh.MarshalPrivateKey(key, "")
	s.must(err)
	publicKey, err := ssh.NewPublicKey(key.Public())
	s.must(err)
	return pem.EncodeToMemory(block), strings.TrimSpace(string(ssh.MarshalAuthorizedKey(publicKey)))
}

func (s *Server) writeFile(name, content string) {
	s.must(os.WriteFile(filepath.Join(s.directory, name), []byte(content), 0o600))
}
