//go:build long

package rules_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

// promtool is given Muster's firing alerts of each minute as its expectations. `make debian-alerts` downloads it.
func TestTransitionsMatchPrometheus(t *testing.T) {
	type object = map[string]any
	const series, values = `queue{namespace="shop", pod="a"}`, "0 9 0 9 9 0 9 9 9 8 0 9 0 0 0 0 9 9 9 9 9 stale _ _ _ _ _ _ 9 0 0 0 0 0"
	for _, durations := range []string{"for: 0s", "for: 2m", "keep_firing_for: 1m", "for: 3m, keep_firing_for: 2m"} {
		text := `{alert: A, expr: queue > 5, ` + durations + `, labels: {team: "{{ $labels.pod }}s"}, annotations: {a: "{{ $value | humanize }}"}}`
		rule, query, set := parseOne(t, text), over(t, series+" "+values), alert.Set{}
		var cases []object
		for minute := range 34 {
			result, err := rule.Evaluate(t.Context(), query, epoch.Add(time.Duration(minute)*time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			result.Room = 1
			set.Observe(result)
			firing := []object{}
			for _, a := range set {
				if a.Firing() {
					firing = append(firing, object{"exp_labels": a.Labels, "exp_annotations": a.Annotations})
				}
			}
			cases = append(cases, object{"alertname": "A", "eval_time": fmt.Sprintf("%dm", minute), "exp_alerts": firing})
		}
		dir := t.TempDir()
		test, _ := yaml.Marshal(object{"rule_files": []string{"rules.yml"}, "tests": []object{{
			"interval": "1m", "input_series": []object{{"series": series, "values": values}}, "alert_rule_test": cases,
		}}})
		if err := os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(file(text)), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "test.yml"), test, 0o600); err != nil {
			t.Fatal(err)
		}
		promtool := exec.Command("../../../../../../build/debian/usr/bin/promtool", "test", "rules", filepath.Join(dir, "test.yml"))
		if out, err := promtool.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", durations, err, out)
		}
	}
}
