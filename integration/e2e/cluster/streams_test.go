//go:build e2e

package cluster_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// streamed is a pod that serves its own file and waits to be talked to.
const streamed = `
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 1
  initContainers:
  - {name: first, image: busybox, imagePullPolicy: IfNotPresent, command: [echo, prepared]}
  containers:
  - name: main
    image: busybox
    imagePullPolicy: IfNotPresent
    command: [sh, -c, "mkdir /w; echo served >/w/index.html; httpd -p 8080 -h /w; echo up; trap 'exit 0' TERM; while :; do sleep 1 & wait; done"]
    ports: [{containerPort: 8080}]
  - {name: side, image: busybox, imagePullPolicy: IfNotPresent, command: [sh, -c, "echo beside; trap 'exit 0' TERM; while :; do sleep 1 & wait; done"]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: 8080}]}
`

// streamSteps are what kubectl does by streams.
var streamSteps = []harness.Step{
	{Args: "create namespace NS", Want: `created`},
	{Args: "-n NS apply -f -", Stdin: streamed, Want: `pod/web created`},
	{Args: "-n NS wait --for=condition=Ready pod/web", Want: `condition met`},
	{Args: "-n NS logs web -c main", Want: `^up\n$`, Poll: true},
	{Args: "-n NS exec web -c main -- echo hello", Want: `^hello\n$`},
	{Args: "-n NS exec -i web -c main -- sh -c 'cat; echo out; echo err >&2'", Stdin: "in\n", Want: `^(in\nout\nerr|in\nerr\nout|err\nin\nout)\n$`},
	{Args: "-n NS exec web -c main -- sh -c 'exit 42'", Fails: true, Want: `command terminated with exit code 42`},
	{Args: "-n NS exec web -c main -- nope", Fails: true, Want: `Internal error occurred: error executing command in container: failed to exec in container: failed to start exec "\S+": .*exec: "nope": executable file not found in \$PATH`},
	{Args: "-n NS run talk -i --rm --restart=Never --image=busybox --image-pull-policy=IfNotPresent -- cat", Stdin: "piped\n", Want: `piped\n`},
	{Args: "-n NS get pod talk", Fails: true, Want: `not found`, Poll: true},
	{Args: "-n NS run fails -i --rm --restart=Never --image=busybox --image-pull-policy=IfNotPresent -- sh -c 'read x; exit 5'", Stdin: "x\n", Fails: true, Want: `terminated \(Error\)`},
	{Args: "-n NS logs web -c first", Want: `^prepared\n$`},
	{Args: "-n NS logs web --all-containers", Want: `^(prepared\n|up\n|beside\n){3}$`, Poll: true},
	{Args: "-n NS logs web -c none", Fails: true, Want: `container none is not valid for pod web`},
	{Args: "-n NS logs web -c main --limit-bytes=2", Want: `^up$`},
	{Args: "-n NS logs web -c main --since=1h --timestamps", Want: `^\d{4}-\S+ up\n$`},
	{Args: "get --raw /api/v1/namespaces/NS/pods/web:8080/proxy/", Want: `^served\n$`},
	{Args: "get --raw /api/v1/namespaces/NS/services/http:web:http/proxy/index.html", Want: `^served\n$`, Poll: true},
	{Args: "get --raw /api/v1/namespaces/NS/services/web:81/proxy/", Fails: true, Want: `no service port 81 found for service "web"`},
}

// debugSteps are what kubectl can do since 1.25.
var debugSteps = []harness.Step{
	{Args: "-n NS debug web --image=busybox --image-pull-policy=IfNotPresent --target=main -c look -- sh -c 'ps; cat /proc/1/root/w/index.html; sleep 1000'", Want: ``},
	{Args: "-n NS logs web -c look", Want: `(?s)httpd.*served`, Poll: true},
	{Args: "-n NS debug web --copy-to=copy --image=busybox --image-pull-policy=IfNotPresent -c look -- sleep 1000", Want: ``},
	{Args: "-n NS wait --for=condition=Ready pod/copy", Want: `condition met`},
	{Args: "-n NS exec copy -c look -- sh -c 'ps; kill -9 1; (sleep 0.1 &); sleep 0.5; grep -l ^State:.Z /proc/[0-9]*/status'", Fails: true, Want: `(?s) 1 65535 +/muster reap\n.*httpd`},
}

func TestStreams(t *testing.T) {
	t.Parallel()
	for name, binary := range map[string]string{"debian": harness.DebianKubectl(), "own": harness.OwnKubectl()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			namespace := "streams-" + name
			k := newKubectl(t, binary, namespace, "")
			defer deleteNamespace(t, namespace)
			for _, s := range streamSteps {
				k.Do(t, s)
			}
			terminal(t, k, "-n "+namespace+" exec -it web -c main -- sh")
			terminal(t, k, "-n "+namespace+" run shell -it --rm --restart=Never --image=busybox --image-pull-policy=IfNotPresent -- sh")
			copies(t, binary, namespace)
			forwards(t, binary, namespace)
			if !k.Old {
				for _, s := range debugSteps {
					k.Do(t, s)
				}
			}
		})
	}
}

// terminal runs a kubectl command that opens a shell in a terminal of 100 by 30, and types into it.
func terminal(t *testing.T, k harness.Kubectl, command string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "script", "-qefc", "stty rows 30 cols 100; exec "+k.Path+" "+command, "/dev/null")
	var out harness.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Environ(), k.Env...), &out, &out
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	// Input can be lost before kubectl has attached, and the size arrives apart from it.
	typeUntil := func(line string, want ...string) {
		t.Helper()
		poll.NoError(t, func() error {
			_, err := io.WriteString(in, line+"\n")
			return errors.Join(err, contains(out.String(), want...))
		})
	}
	typeUntil("", "/ # ")
	typeUntil("echo $((6*7)); tty; stty size", "42\r\n", "/dev/pts/0\r\n", "30 100")
	if _, err := io.WriteString(in, "exit 7\n"); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 7 {
		t.Errorf("%s: %v, want exit status 7\n%s", command, err, out.String())
	}
}

// copies carries a file into the pod and back.
func copies(t *testing.T, binary, namespace string) {
	t.Helper()
	dir := t.TempDir()
	sent, back := filepath.Join(dir, "sent"), filepath.Join(dir, "back")
	data := make([]byte, 5<<20)
	_, _ = rand.Read(data)
	if err := os.WriteFile(sent, data, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{sent, namespace + "/web:/w/file"}, {namespace + "/web:/w/file", back}} {
		if out, err := cluster.Kubectl(t.Context(), binary, "", append([]string{"cp", "-c", "main"}, args...)...); err != nil {
			t.Fatalf("kubectl cp %v: %v\n%s", args, err, out)
		}
	}
	if got, err := os.ReadFile(back); err != nil || !bytes.Equal(got, data) {
		t.Errorf("%d of %d bytes came back, %v", len(got), len(data), err)
	}
}

// start runs kubectl beside the test.
func start(t *testing.T, binary string, args ...string) (*exec.Cmd, *harness.Buffer) {
	t.Helper()
	cmd, out := exec.CommandContext(t.Context(), binary, args...), &harness.Buffer{}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd, out
}

func stop(cmd *exec.Cmd) {
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

func forwards(t *testing.T, binary, namespace string) {
	t.Helper()
	cmd, out := start(t, binary, "--kubeconfig", cluster.Kubeconfig(), "-n", namespace, "port-forward", "pod/web", ":8080", ":9999")
	defer stop(cmd)
	var ports [][]string
	err := poll.Until(t.Context(), func() error {
		ports = regexp.MustCompile(`Forwarding from 127\.0\.0\.1:(\d+) -> (\d+)`).FindAllStringSubmatch(out.String(), -1)
		if len(ports) != 2 {
			return fmt.Errorf("printed %q", out)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		response, err := http.Get("http://127.0.0.1:" + ports[0][1] + "/")
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if string(body) != "served\n" {
			t.Errorf("forwarded: %s", body)
		}
	}
	if response, err := http.Get("http://127.0.0.1:" + ports[1][1] + "/"); err == nil {
		response.Body.Close()
		t.Error("a port where nobody listens answered")
	}
	err = poll.Until(t.Context(), func() error {
		if !regexp.MustCompile(`error forwarding port 9999 to pod .*connect: connection refused`).MatchString(out.String()) {
			return fmt.Errorf("printed %s", out)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// TestExecOutlivesItsClientAndAgent kills kubectl and the node's agent while commands run. The commands still write
// their output and finish.
func TestExecOutlivesItsClientAndAgent(t *testing.T) {
	const namespace = "exec"
	binary := harness.OwnKubectl()
	k := newKubectl(t, binary, namespace, "")
	t.Cleanup(func() { awaitHealthy(t) })
	defer deleteNamespace(t, namespace)
	for _, s := range streamSteps[:3] { // These start the pod.
		k.Do(t, s)
	}
	node := strings.TrimSpace(kubectl(t, "-n", namespace, "get", "pod", "web", "-o", "jsonpath={.spec.nodeName}"))
	begin := func(name string) *exec.Cmd {
		script := "echo on; until [ -e /w/go ]; do sleep 0.1; done; head -c 1000000 /dev/zero && echo finished >/w/" + name
		cmd, out := start(t, binary, "--kubeconfig", cluster.Kubeconfig(), "-n", namespace, "exec", "web", "-c", "main", "--", "sh", "-c", script)
		poll.NoError(t, func() error {
			if !strings.Contains(out.String(), "on") {
				return fmt.Errorf("printed %q", out)
			}
			return nil
		})
		return cmd
	}
	stop(begin("client"))
	cmd := begin("agent")
	defer stop(cmd)
	if out, err := cluster.Dev(t.Context(), "kill", node+"/agent"); err != nil {
		t.Fatalf("kill %s: %v\n%s", node, err, out)
	}
	if out, err := cluster.Dev(t.Context(), "start", node+"/agent"); err != nil {
		t.Fatalf("start %s: %v\n%s", node, err, out)
	}
	k.Do(t, harness.Step{Args: "-n NS exec web -c main -- sh -c 'touch /w/go; cat /w/client /w/agent'", Want: `finished\nfinished`, Poll: true})
	k.Do(t, harness.Step{Args: "-n NS get pod web", Want: `web\s+2/2\s+Running\s+0`, Poll: true})
}
