//go:build long

package combined_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/kubeconfig"
)

var durationFlag = flag.Duration("duration", 0, "how long TestRealProcesses begins new scripts; 0 plays one batch")

// TestRealProcesses plays five scripts at a time on `muster dev` clusters. It omits the autoscaler, whose input would
// depend on the machine's speed, and full disks, because the nodes share one disk.
func TestRealProcesses(t *testing.T) {
	const together = 5
	if *scriptFlag != "" {
		playOnProcesses(t, nil, parse(*scriptFlag))
		return
	}
	end := time.Now().Add(*durationFlag)
	for seeds := range slices.Chunk(randtest.Seeds(t, 100_000), together) {
		faults, scripts := batch(seeds)
		for i := range scripts {
			scripts[i].features = slices.DeleteFunc(scripts[i].features, func(f string) bool { return f == "autoscaler" })
		}
		steps := slices.DeleteFunc(faults.steps, func(step string) bool { return strings.HasPrefix(step, "fill-disk") })
		t.Run(fmt.Sprint(seeds[0]), func(t *testing.T) { playOnProcesses(t, steps, scripts...) })
		if time.Now().After(end) {
			return
		}
	}
}

func playOnProcesses(t *testing.T, faults []string, scripts ...script) {
	p := &processes{t: t, Cluster: harness.NewCluster(t, scripts[0].servers(), nodes)}
	p.must("", p.LoadImages(t.Context()))
	config, err := kubeconfig.Load(p.Kubeconfig())
	p.must("", err)
	client, err := sdk.Dial(config)
	p.must("", err)
	defer client.Close()
	for i, result := range (&cluster{platform: p, client: client, program: []string{"sh", "-c", program}}).play(t, faults, scripts...) {
		t.Logf("%q: %d records", result.replay, p.visitor(fmt.Sprint("script", i)).finish())
		if result.violated != "" {
			t.Error(strings.Join(result.trace, "\n"))
		}
	}
}

// program is the application on real processes. In a simulation, the type application behaves in the same way.
const program = `trap 'sleep 1; exit 0' TERM
echo "config $CONFIG"; rm -f /ready; mkdir -p /www/cgi-bin /data
is() { case "$VERSION $CONFIG" in *$1*) ;; *) false; esac; }
is crash && exit 1
if [ "$ONE_SHOT" ]; then is late && exit 1; is unready || exec sleep 1; fi
write="echo \$QUERY_STRING >>/data/records; echo; echo $STORE; wc -l </data/records"
is errors && write="echo Status: 500 Failed; echo"
printf '#!/bin/sh\n%s\n' "$write" >/www/cgi-bin/write; chmod +x /www/cgi-bin/write
httpd -p 8000 -h /www
is unready || touch /ready
if is late; then sleep 7; else sleep 100000; fi & wait`

// processes is the platform with containerd, the kernel's network and a real client.
type processes struct {
	*harness.Cluster
	t *testing.T
	// visitors has a *visitor for each namespace.
	visitors sync.Map
}

func (p *processes) visitor(namespace string) *visitor {
	v, _ := p.visitors.LoadOrStore(namespace, &visitor{acknowledged: map[string]int{}})
	return v.(*visitor)
}

func (p *processes) serve(w *world) { p.visitor(w.namespace).serve(w) }

func (p *processes) must(_ string, err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// settle waits for a pause in the changes, because the watches of different kinds are not in step.
func (p *processes) settle(o *observer) {
	for range 10 {
		changes := o.changes.Load()
		time.Sleep(150 * time.Millisecond)
		if o.changes.Load() == changes {
			return
		}
	}
}

var configLine = regexp.MustCompile(`config (\d+-\w+)\n`)

// configOf reads the log of the pod's last container.
func (p *processes) configOf(pod *corev1.Pod) (config release) {
	logs, _ := filepath.Glob(filepath.Join(p.Dir, pod.Spec.NodeName, "files/var/log/pods", "*_"+string(pod.UID), "c/*.log"))
	for _, name := range logs {
		text, _ := os.ReadFile(name) // The agent may have just deleted the file.
		if match := configLine.FindSubmatch(text); match != nil {
			config = release(match[1])
		}
	}
	return config
}

func (p *processes) dev(begin, end, member string) (repair func()) {
	p.must(p.Dev(p.t.Context(), begin, member))
	return func() { p.must(p.Dev(p.t.Context(), end, member)) }
}

func (p *processes) breakNode(fault, name string) (repair func()) {
	switch fault {
	case "power-off":
		return p.dev("kill", "start", name)
	case "partition":
		return p.dev("cut", "heal", name)
	}
	return p.dev("kill", "start", name+"/agent")
}

func (p *processes) breakServer(fault, name string) (repair func()) {
	if fault == "partition-server" {
		return p.dev("cut", "heal", name)
	}
	return p.dev("kill", "start", name)
}
