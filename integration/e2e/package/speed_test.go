//go:build long

package package_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

var rounds = flag.Int("rounds", 5, "machines to install on, one after the other")

// goal is how long it may take from the package to the answer.
const goal = time.Minute

// steps are what a user does on a new machine.
var steps = []struct{ name, script string }{
	{"install", `dpkg-deb --extract muster.deb /`},
	{"start", `systemctl start muster`},
	{"image-load", `muster image load images/*.tar`},
	{"apply", `kubectl apply -f examples/`},
	{"answer", `
service=$(kubectl get service whoami-clusterip -o jsonpath='{.spec.clusterIP}')
for try in {1..600}; do
	! curl -sS -m 1 "http://$service:8080" 2>/dev/null || exit 0
	sleep 0.05
done
kubectl get pods -o wide; exit 1`},
}

// rest is how long an idle machine is watched, after as long for it to settle.
const rest = 30 * time.Second

// idle prints the memory (KiB, with its share of what processes have in common) and then the
// processor time (hundredths of a second) of all of Muster on a machine.
const idle = `
used() { for pid in $(pgrep -x muster); do cut -d' ' -f14,15 "/proc/$pid/stat"; done | awk '{ n += $1 + $2 } END { print n }'; }
sleep %[1]v; before=$(used); sleep %[1]v
for pid in $(pgrep -x muster); do cat "/proc/$pid/smaps_rollup"; done | awk '/^Pss:/ { n += $2 } END { print n }'
echo $(($(used) - before))`

// TestSpeed measures the way from the built package to the answer of deploy/examples, on a
// new machine each time. (make bench-install)
func TestSpeed(t *testing.T) {
	out := t.TempDir()
	run(t, harness.Root(), "make", "--no-print-directory", "package", "ARCH=amd64", "OUT="+out)
	run(t, out, "sh", "-c", `ln -s muster_*_amd64.deb muster.deb; ln -s "$0/build/images" "$0/deploy/examples" .`, harness.Root())
	took := map[string][]time.Duration{}
	var rows []report.Row
	site := machines.New(t)
	for round := range *rounds {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			machine := site.Boot(t, fmt.Sprint("machine", round), "10.0.0.1")
			begin := time.Now()
			for _, step := range steps {
				start := time.Now()
				said, err := machine.Run(t.Context(), "", "export KUBECONFIG=/var/lib/muster/server/kubeconfig; cd "+out+"\n"+step.script)
				if err != nil {
					t.Fatalf("%s: %v\n%s", step.name, err, said)
				}
				took[step.name] = append(took[step.name], time.Since(start))
			}
			took["all"] = append(took["all"], time.Since(begin))
			if round == *rounds-1 {
				rows = append(rows, atRest(t, machine)...)
			}
		})
	}
	for _, step := range steps {
		rows = append(rows, report.New("install/"+step.name+"/p50", report.Quantile(took[step.name], 0.5), "ms", 0))
	}
	for _, quantile := range []float64{0.5, 1} {
		rows = append(rows, report.New(fmt.Sprintf("install/all/p%g", 100*quantile), report.Quantile(took["all"], quantile), "ms", float64(goal.Milliseconds())))
	}
	if err := report.Write(os.Stdout, filepath.Join(harness.Root(), "build", "bench"), "install", rows); err != nil {
		t.Fatal(err)
	}
}

// atRest measures a machine that runs the examples and is asked nothing.
func atRest(t *testing.T, machine *machines.Machine) []report.Row {
	t.Helper()
	said, err := machine.Run(t.Context(), "", fmt.Sprintf(idle, rest.Seconds()))
	var memory, ticks float64
	if err == nil {
		_, err = fmt.Sscan(said, &memory, &ticks)
	}
	if err != nil {
		t.Fatalf("measure an idle machine: %v\n%s", err, said)
	}
	return []report.Row{
		report.New("idle/memory", memory/1024, "MiB", 150),
		report.New("idle/processor", ticks/rest.Seconds(), "% of a core", 2),
	}
}
