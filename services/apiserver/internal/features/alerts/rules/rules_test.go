package rules_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/musterhq/muster/internal/testing/promfake"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/rules"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
)

var (
	epoch  = time.Unix(0, 0)
	inShop = rules.Source{Kind: "ConfigMap", Namespace: "shop", Name: "rules"}
)

func file(rule string) string { return "groups:\n- name: g\n  rules:\n  - " + rule }

func parseOne(t *testing.T, rule string) rules.Rule {
	t.Helper()
	parsed, err := rules.Parse(inShop, "f", file(rule))
	if err != nil {
		t.Fatal(err)
	}
	return parsed[0]
}

// over queries series that have one sample a minute.
func over(t *testing.T, series ...string) rules.Query {
	history, err := promfake.Parse(epoch, time.Minute, series...)
	if err != nil {
		t.Fatal(err)
	}
	return func(ctx context.Context, q promapi.RuleQuery) error {
		matrix, err := history.QueryRange(ctx, q.Expr, q.At, q.At, time.Minute)
		if err != nil {
			return err
		}
		var samples promql.Vector
		for _, s := range matrix {
			samples = append(samples, promql.Sample{Metric: s.Metric, F: s.Floats[0].F})
		}
		return q.Use(ctx, samples, nil)
	}
}

func TestInvalidRulesAreRejectedWithTheirReason(t *testing.T) {
	annotated := func(text string) string { return file(`{alert: A, expr: up, annotations: {a: '` + text + `'}}`) }
	for want, text := range map[string]string{
		`group "g", rule 1, "A": expr: 1:5: parse error`: file(`{alert: A, expr: "up >"}`),
		"recording rules are not supported":              file(`{record: a, expr: up}`),
		"field fro not found":                            file(`{alert: A, expr: up, fro: 1m}`),
		"not a valid duration":                           file(`{alert: A, expr: up, for: soon}`),
		"expr is missing":                                file(`{alert: A}`),
		"the field alert":                                file(`{alert: "A\nB", expr: up}`),
		"must be an instant vector":                      file(`{alert: A, expr: "up[5m]"}`),
		"subquery exceeds":                               file(`{alert: A, expr: "max_over_time(up[1y:1s])"}`),
		"limit of 4000 instructions":                     file(`{alert: A, expr: "up{a=~'(abcde){900}'}"}`),
		"invalid label name":                             file(`{alert: A, expr: up, labels: {a-b: c}}`),
		"several YAML documents":                         file("{alert: A, expr: up}\n---\ngroups: []"),
		"limit of 200 rules":                             file("&a {alert: A, expr: up}") + strings.Repeat("\n  - *a", 200),
		"at least 15s":                                   "groups: [{name: g, interval: 1s, rules: [{alert: A, expr: up}]}]",
		"is repeated":                                    "groups: [{name: g}, {name: g}]",
		"Prometheus' rule format":                        "- alert: A",
		`function "query" is not supported`:              annotated(`{{ with query "up" }}{{ end }}`),
		`function "js" is not supported`:                 annotated(`{{ if 1 }}{{ else }}{{ (js "a").B }}{{ end }}`),
		"range and template":                             annotated(`{{ range 1000000000000 }}{{ end }}`),
		"define and block":                               annotated(`{{ define "a" }}b{{ end }}`),
		"undefined variable":                             annotated(`{{ $lables.pod }}`),
	} {
		if _, err := rules.Parse(inShop, "f", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q for:\n%.200s", err, want, text)
		}
	}
}

func TestOddFilesAreAccepted(t *testing.T) {
	for _, text := range []string{
		"", "---\n", "groups: [null, {name: g, rules: [null, {alert: A, expr: 1}]}]",
		"\ufeff" + strings.ReplaceAll(file("{alert: A, expr: up}\n---\n"), "\n", "\r\n"),
	} {
		if _, err := rules.Parse(inShop, "f", text); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestAResultIsDescribedAndConfined(t *testing.T) {
	rule := parseOne(t, `{alert: Deep, expr: queue > 5, labels: {severity: page, namespace: other, alertname: Other},
     annotations: {summary: '{{ $labels.pod | toUpper }} has {{ $value | printf "%.1f" }}', runbook_url: "https://example.com"}}`)
	result, err := rule.Evaluate(t.Context(), over(t, `queue{pod="a"} 7`, `queue{pod="b"} 1`), epoch)
	if err != nil || len(result.Found) != 1 {
		t.Fatal(result, err)
	}
	f := result.Found[0]
	got := fmt.Sprint(f.Labels, f.Severity, "|", f.Namespace, "|", f.Title, "|", f.Cause, "|", f.Next)
	const want = `map[alertname:Deep namespace:shop pod:a severity:page]critical|shop|A has 7.0|` +
		`The value is 7 for {__name__="queue", pod="a"} in: queue > 5|See the runbook at https://example.com`
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestTemplatesCannotGrow(t *testing.T) {
	for _, text := range []string{
		`{{ $a := "aa" }}` + strings.Repeat(`{{ $a = printf "%s%s" $a $a }}`, 60),
		`{{ $a := "aa" }}` + strings.Repeat(`{{ $a = reReplaceAll "a" $a $a }}`, 60),
		`{{ printf "%999999d" 1 }}`,
		`{{ match "(a{1,900})b" "a" }}`,
	} {
		result, err := parseOne(t, `{alert: A, expr: up, annotations: {a: '`+text+`'}}`).Evaluate(t.Context(), over(t, "up 1"), epoch)
		if err != nil || !strings.Contains(result.Found[0].Annotations["a"], "exceeds the limit") {
			t.Errorf("%.60s: %v, %v", text, result.Found, err)
		}
	}
}

func TestAMetricWithoutSeriesIsReported(t *testing.T) {
	for expr, warns := range map[string]bool{"up > 5": false, "up / typo > 5": true, "absent(typo)": false} {
		warning := parseOne(t, `{alert: A, expr: "`+expr+`"}`).Warning(t.Context(), over(t, "up 1"), epoch)
		if strings.Contains(warning, "typo has no series in the namespace shop") != warns {
			t.Errorf("%s: %q", expr, warning)
		}
	}
}

func TestLabelNamesAreValidForAlertmanager(t *testing.T) {
	result, err := parseOne(t, `{alert: A, expr: 'count_values("a.b:c", up)'}`).Evaluate(t.Context(), over(t, "up 1"), epoch)
	if err != nil || result.Found[0].Labels["a_b_c"] != "1" {
		t.Error(result.Found, err)
	}
}

const certificateRule = "MusterCertificateExpiring"

func TestOnlyAFollowersCertificateIsARulesAlert(t *testing.T) {
	const expiry = `muster_certificate_expiration_timestamp_seconds{job="apiserver", `
	query := over(t, `muster_raft_leader{job="apiserver", server="a"} 1`, `muster_raft_leader{job="apiserver", server="b"} 0`,
		expiry+`server="a", certificate="server"} 86400`, expiry+`server="b", certificate="server"} 86400`,
		expiry+`server="b", certificate="ca"} 86400`, expiry+`server="c", certificate="server"} 8640000`)
	rule := rules.BuiltIn()[slices.IndexFunc(rules.BuiltIn(), func(r rules.Rule) bool { return r.Name == certificateRule })]
	result, err := rule.Evaluate(t.Context(), query, epoch)
	if err != nil || len(result.Found) != 1 || result.Found[0].Title != "The certificate of server b expires soon" {
		t.Error(result.Found, err)
	}
}

func TestHangingRequestsAreNotAlsoSlow(t *testing.T) {
	const (
		route   = `namespace="shop", kind="Ingress", name="web", service="web"`
		buckets = `muster_ingress_request_duration_seconds_bucket{` + route
	)
	rule := rules.BuiltIn()[slices.IndexFunc(rules.BuiltIn(), func(r rules.Rule) bool { return r.Name == "MusterIngressSlow" })]
	for failures, want := range map[string]int{
		`muster_ingress_errors_total{` + route + `, reason="timeout"} 0+25x10`: 0,
		`muster_ingress_hung_requests_total{` + route + `} 0+25x10`:            0,
		`muster_ingress_hung_requests_total{` + route + `} 0+4x10`:             1,
		`muster_ingress_errors_total{` + route + `, reason="backend"} 0+25x10`: 1,
	} {
		query := over(t, buckets+`, le="2.5"} 0+75x10`, buckets+`, le="60"} 0+100x10`, buckets+`, le="+Inf"} 0+100x10`,
			`muster_ingress_requests_total{`+route+`} 0+100x10`, failures)
		result, err := rule.Evaluate(t.Context(), query, epoch.Add(10*time.Minute))
		if err != nil || len(result.Found) != want {
			t.Errorf("%s: got %d alerts and %v, want %d", failures, len(result.Found), err, want)
		}
	}
}

func TestTooFewTimeoutsForAProblemAreSlow(t *testing.T) {
	const (
		route   = `namespace="shop", kind="Ingress", name="web", service="web"`
		buckets = `muster_ingress_request_duration_seconds_bucket{` + route
		rare    = ` 0 0 0 1 1 1 2 2 2 3 3`
	)
	rule := rules.BuiltIn()[slices.IndexFunc(rules.BuiltIn(), func(r rules.Rule) bool { return r.Name == "MusterIngressSlow" })]
	query := over(t, buckets+`, le="2.5"} 0x10`, buckets+`, le="60"}`+rare, buckets+`, le="+Inf"}`+rare,
		`muster_ingress_requests_total{`+route+`}`+rare, `muster_ingress_errors_total{`+route+`, reason="timeout"}`+rare)
	result, err := rule.Evaluate(t.Context(), query, epoch.Add(10*time.Minute))
	if err != nil || len(result.Found) != 1 {
		t.Errorf("got %d alerts and %v, want one alert", len(result.Found), err)
	}
}

// The tests of deploy/monitoring/alerts.yml thereby cover the built-in rules.
func TestBuiltInRulesAreThoseForPrometheus(t *testing.T) {
	text, err := os.ReadFile("../../../../../../deploy/monitoring/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	published, err := rules.Parse(rules.Source{}, "f", string(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rules.BuiltIn() {
		same := func(p rules.Rule) bool {
			// Only a built-in rule can leave a case to a problem.
			sameExpr := p.Expr == r.Expr || r.Name == certificateRule || strings.HasPrefix(r.Expr, p.Expr+"\nunless ")
			return p.Name == r.Name && sameExpr && p.For == r.For && p.Labels["severity"] == r.Labels["severity"]
		}
		if !slices.ContainsFunc(published, same) || r.Annotations["description"] == "" || r.Annotations["next_step"] == "" {
			t.Errorf("%s differs from alerts.yml, or lacks a description or a next step", r.Name)
		}
	}
}
