//go:build long

package manual_test

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/musterhq/muster/integration/e2e/manual"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/doctest/page"
)

const (
	// forgeAddress is the machine with the repository and the bucket. It survives the cluster.
	forgeAddress = "10.0.0.9"
	s3Endpoint   = "http://" + forgeAddress + ":9000"

	startForge = `
printf '%s\n' 'git:*:0:0::/var/git:/usr/bin/git-shell' 'sshd:*:65534:65534::/run/sshd:/bin/false' >>/etc/passwd
mkdir -p /run/sshd /var/git/.ssh
git init --bare -b main /var/git/team/shop.git
ssh-keygen -t ed25519 -N '' -f /var/git/host_key
for program in Session Auth; do
	helper=$SSHD/usr/lib/openssh/sshd-${program,}
	[ ! -e $helper ] || echo Sshd${program}Path $helper
done >/var/git/sshd_config
systemd-run --unit forge -E LD_LIBRARY_PATH=$SSHD/usr/lib/$(uname -m)-linux-gnu \
	$SSHD/usr/sbin/sshd -D -e -f /var/git/sshd_config -h /var/git/host_key`

	prepareReader = `
printf 'aws_access_key_id = a\naws_secret_access_key = b\n' >s3.credentials
git config --global init.defaultBranch main
git config --global user.name Reader
git config --global user.email reader@example.com
ssh-keygen -t ed25519 -N '' -f ~/.ssh/id_ed25519
echo StrictHostKeyChecking accept-new >.ssh/config`

	startWithBackups = `
cp s3.credentials /etc/muster/
cat >>/etc/muster/muster.yaml <<END
backup-to: s3://backups/prod
backup-s3-endpoint: ` + s3Endpoint + `
backup-s3-credentials-file: /etc/muster/s3.credentials
END
systemctl start muster`
)

// gitReader follows the pages about Git on one machine at a time.
type gitReader struct {
	t              *testing.T
	site           *machines.Site
	forge, machine *machines.Machine
}

// TestGitTutorialAndRebuild loses the tutorial's cluster before its last step, with a commit that is newer than the backup.
func TestGitTutorialAndRebuild(t *testing.T) {
	const tutorial = "tutorials/git.md"
	r := &gitReader{t: t, site: machines.New(t)}
	r.bootForge()
	r.boot("first", "10.0.0.1")
	r.machine.Must(t, startWithBackups)
	r.machine.Wait(t, "muster kubeconfig --output ~/.kube/config")
	r.machine.Wait(t, "muster image load "+harness.Root()+"/build/images/busybox.tar")
	for _, section := range []string{"step-1", "step-2", "step-3", "step-4", "step-5"} {
		r.follow(tutorial, section)
	}
	key := r.machine.Must(t, "muster backup key - 2>/dev/null")
	r.run("muster backup now")
	// The commit also replaces the pod that waits for the volume's data.
	r.run("sed -i 's/Welcome/Newer/; s/period: 1s/period: 2s/' deploy/compose.yaml")
	r.run("git commit -am 'After the backup' && git push origin HEAD")
	r.machine.Crash(t)

	r.boot("second", "10.0.0.2")
	r.save("recovery.key", key)
	r.follow("how-to/restore-cluster.md", "restore-without-ssh")
	r.run("muster kubeconfig --output ~/.kube/config")
	r.follow("reference/git.md", "rebuild-a-lost-cluster")
	r.run("kubectl logs -n shop deployment/muster-git-shop")
	r.run("export URL=http://10.0.0.2:8000")
	r.run("curl -sS $URL", "Newer")
	r.run("muster compose -p shop exec orders cat /data/orders", "two teapots")

	r.run("git clone git@" + forgeAddress + ":team/shop.git && cd shop && git revert --no-edit HEAD && git push")
	r.forge.Must(t, "rm /var/git/host_key; ssh-keygen -t ed25519 -N '' -f /var/git/host_key; systemctl restart forge")
	r.machine.Wait(t, "! muster git sync shop", "muster git add shop --rescan")
	r.run("muster git add shop --rescan --yes", "deploy: deployed …")
	r.follow(tutorial, "step-6")
}

func (r *gitReader) bootForge() {
	r.forge = r.site.BootBare(r.t, "forge", forgeAddress)
	r.forge.Must(r.t, "SSHD="+harness.Root()+"/build/hosts/sshd"+startForge)
	bucket := s3mem.New()
	if err := bucket.CreateBucket("backups"); err != nil {
		r.t.Fatal(err)
	}
	s3 := httptest.NewUnstartedServer(gofakes3.New(bucket).Server())
	_ = s3.Listener.Close()
	s3.Listener = r.forge.Listen(r.t, forgeAddress+":9000")
	s3.Start()
	r.t.Cleanup(s3.Close)
}

func (r *gitReader) boot(name, address string) {
	r.machine = r.site.Boot(r.t, name, address)
	r.machine.Must(r.t, prepareReader)
	r.authorize(r.machine.Must(r.t, "cat .ssh/id_ed25519.pub"))
}

func (r *gitReader) authorize(key string) {
	r.forge.Must(r.t, "echo '"+strings.TrimSpace(key)+"' >>/var/git/.ssh/authorized_keys")
}

// follow runs the commands and saves the files of the section whose anchor has a prefix.
func (r *gitReader) follow(name, section string) {
	blocks := slices.DeleteFunc(manual.Blocks(r.t, name), func(b page.Block) bool { return !strings.HasPrefix(b.Section, section) })
	if len(blocks) == 0 {
		r.t.Fatalf("%s has no commands in the section %s", name, section)
	}
	for _, block := range blocks {
		block.Text.Text = strings.NewReplacer("https://s3.example.com", s3Endpoint, "example.com", forgeAddress).Replace(block.Text.Text)
		switch block.Language {
		case "yaml":
			r.save(strings.Fields(block.Text.Text)[1], block.Text.Text)
		case "sh":
			r.t.Log(r.machine.Must(r.t, block.Text.Text))
		case "console":
			r.followConsole(name, block)
		}
	}
}

func (r *gitReader) followConsole(name string, block page.Block) {
	steps, err := manual.Steps(block)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, step := range steps {
		if strings.HasPrefix(step.Command, "muster git add") {
			r.addOnTerminal(step.Command)
			step.Command = "cat ~/add.log"
		}
		r.take(name, step)
	}
}

// addOnTerminal confirms the host keys, and adds the deploy key after the server has rejected it once.
func (r *gitReader) addOnTerminal(command string) {
	r.machine.Must(r.t, "(set +e; echo y | script -qec '"+command+"' /dev/null; echo exit code $?) >add.log 2>&1 &")
	key := r.machine.Wait(r.t, "grep '^ssh-ed25519 .* muster-git-shop' add.log")
	r.machine.Wait(r.t, "muster git status shop -o json", "AccessDenied")
	r.authorize(key)
	r.machine.Wait(r.t, "cat add.log", "exit code")
	r.machine.Must(r.t, "cat add.log", "exit code 0")
}

func (r *gitReader) save(file, content string) {
	r.run("cat >" + file + " <<'END'\n" + strings.TrimSpace(content) + "\nEND")
}

func (r *gitReader) run(command string, output ...string) {
	r.take("test", manual.Step{Machine: "first", Command: command, Output: output})
}

// take returns to the previous command's directory, which the session has saved in PWD.
func (r *gitReader) take(name string, step manual.Step) {
	shell := reader{machines: map[string]*machines.Machine{"first": r.machine}}
	shell.take(r.t, name, step)
	r.machine.Must(r.t, `echo 'cd "$PWD"' >>.session`)
}
