package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestComposeArguments(t *testing.T) {
	root := Command()
	for line, want := range map[string]string{
		"compose -f a.yaml -fb.yaml -p up logs -f web":     "compose logs --file a.yaml --file=b.yaml -p up -f web",
		"-v compose --dry-run down -v":                     "compose down --verbose --dry-run -v",
		"compose exec -Te A=b -w /tmp db psql --user=x -T": "compose exec -Te A=b -w /tmp -- db psql --user=x -T",
		"compose exec -uroot -- db ls":                     "compose exec -uroot -- db ls",
		"compose -p shop run -p 80 --rm web ls -p x":       "compose run --project-name shop -p 80 --rm -- web ls -p x",
		"compose -n 7 logs -fn 5 web":                      "compose logs -n 7 --tail=5 -f web",
		"compose logs -n shop -n5":                         "compose logs -n shop --tail=5",
		"compose logs -n 7 --tail 5":                       "compose logs -n 7 --tail 5",
		"compose --help":                                   "compose --help",
		"apply -f compose":                                 "apply -f compose",
	} {
		if got := strings.Join(ComposeArguments(root, strings.Fields(line)), " "); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

func TestComposeAdvice(t *testing.T) {
	file := filepath.Join(t.TempDir(), "compose.yaml")
	if err := os.WriteFile(file, []byte("services: {web: {image: nginx}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", "/none")
	for line, want := range map[string]string{
		"compose -f FILE run db":           "no such service",
		"compose -f FILE run -P -p 80 web": "cannot be combined",
		"compose cp a:/x b:/y":             "the other a local path",
		"compose -p shop -f FILE config":   "name: shop_default",
		"compose -f FILE config --images":  "nginx\n",
		"compose up -d --attach web":       "omit --detach",
		"compose -f FILE up --scale db=2":  "with one of web",
		"compose kill -s NONE":             "such as SIGHUP",
		"compose -f /missing.yaml ps":      "--project-name NAME` works without the file",
		"compose -p shop -f FILE convert":  "kind: Deployment",
		"apply -f FILE":                    "this is a Compose file",
	} {
		var out bytes.Buffer
		Main(Command(), strings.Fields(strings.ReplaceAll(line, "FILE", file)), &out, &out)
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s: %s", line, &out)
		}
	}
}

func TestProjectNameAloneWarnsAboutEdits(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("compose.yaml", []byte("services: {web: {image: nginx, volumes: [./conf:/conf]}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", "/none")
	for line, warns := range map[string]bool{
		"-p shop restart": true, "-p shop start": true, "-p shop kill -s HUP": true,
		"-p shop kill": false, "-p shop -f compose.yaml restart": false, "restart": false,
	} {
		var out bytes.Buffer
		Main(Command(), strings.Fields("compose "+line), &out, &out)
		if strings.Contains(out.String(), "edited files do not reach") != warns {
			t.Errorf("%s: %s", line, &out)
		}
	}
}
