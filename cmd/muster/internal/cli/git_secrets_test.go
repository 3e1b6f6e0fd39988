package cli_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/sops"
)

func TestGitAddLosesNoAgeKeyWithoutAConfirmation(t *testing.T) {
	f := newGitFixture(t)
	key, own, err := sops.GenerateKey()
	noError(t, err)
	supply := "git add shop --wait=false --age-key-file " + gitFile(t, strings.TrimSpace(string(key)))
	prints(t, 0, gitAddShop)
	printed := prints(t, 0, supply)
	printed += prints(t, 0, "git add shop --new-age-key", "sops updatekeys", "Then run `muster git sync shop`")
	generated := regexp.MustCompile(`(?m)^age1\w+$`).FindString(printed)
	printed += prints(t, 0, "git status shop", "Age recipients: +"+own+" "+generated+"\n")
	printed += prints(t, 0, "git status shop -o json", generated)
	printed += prints(t, 0, "git remove shop --dry-run", own, generated, `Save the keys first:\n.*\{\.data\.age-key\}`)

	code, out := gitWithStdin("", supply)
	if code != 1 || !strings.Contains(out, generated) || strings.Contains(out, own) {
		t.Errorf("code %d: %s", code, out)
	}
	prints(t, 0, "git status shop", generated)
	printed += prints(t, 0, supply+" --yes")
	prints(t, 0, "git status shop", "Age recipients: +"+own+"\n")
	prints(t, 0, "git add shop --wait=false --age-key-file= --yes")
	if f.secret().Data[settings.AgeKey] != nil || strings.Contains(printed+out, "AGE-SECRET-KEY") {
		t.Error("a key remains, or was printed")
	}
}

func TestGitAddChangesOneTargetsEnvFile(t *testing.T) {
	f := newGitFixture(t)
	expect := func(want string) {
		t.Helper()
		data := f.secret().Data
		if got := fmt.Sprintf("%s %s", data[settings.EnvFile], succeeds(settings.TargetEnvFiles(data))); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	const add = "git add shop --wait=false --env-file "
	prints(t, 0, gitAddShop+" --path s/* --env-file missing --env-file "+gitFile(t, "S=1")+
		" --env-file ./s/a/="+gitFile(t, "A=1")+` --env-file s\b=`+gitFile(t, "B=1"))
	expect("S=1 map[s/a:A=1 s/b:B=1]")
	prints(t, 0, "git status shop", "Targets with an env file: +s/a s/b\n")
	prints(t, 0, "git remove shop --dry-run", `\{\.data\.target-env\}`)
	prints(t, 0, add+"s/a="+gitFile(t, "A=2"))
	expect("S=1 map[s/a:A=2 s/b:B=1]")
	prints(t, 0, add+"s/b= --env-file a="+gitFile(t, "A=3"), "env file for a is not used")
	expect("S=1 map[a:A=3 s/a:A=2]")

	large := gitFile(t, "A="+strings.Repeat("x", 500<<10))
	prints(t, 1, add+"s/a="+large+" --env-file s/b="+large, "its Secret holds 1024 KiB")
	t.Chdir(t.TempDir())
	noError(t, os.WriteFile("x=y", []byte("S=2"), 0o600))
	prints(t, 0, add+"x=y --env-file a= --env-file s/a= --env-file typo=", "has none")
	expect("S=2 map[]")
}
