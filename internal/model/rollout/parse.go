package rollout

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

const (
	manual = "manual"

	maxSteps      = 20
	maxDuration   = 7 * 24 * time.Hour
	maxQueryBytes = 4096
)

// option is an annotation that adjusts a strategy.
type option struct {
	key string
	// strategies lists the strategies that use the option. If it is nil, all do.
	strategies []Strategy
	// form describes the valid values, and set reports whether value is one.
	form string
	set  func(p *Policy, value string) bool
}

func options() []option {
	canary := []Strategy{Canary}
	blueGreen := []Strategy{BlueGreen}
	oneStep := []Strategy{Rolling, BlueGreen}
	split := []Strategy{Canary, BlueGreen}
	const (
		stepsForm = `1 to 20 steps, such as "10% 1m, 50% manual": each has a weight from 1% to 99% ` +
			`that is not below the previous weight, and a duration from 1s to 168h or "manual"`
		latencyForm = `a percentile from p50 to p99.9 and a duration of at least 1ms, such as "p99 500ms"`
		queryForm   = `a PromQL query of at most 4096 bytes that returns a series on failure, such as "rate(errors_total[1m]) > 1"`
	)
	return []option{
		{OnFailureAnnotation, nil, `"rollback" or "halt"`, setOnFailure},
		{StepsAnnotation, canary, stepsForm, setSteps},
		{ObserveAnnotation, oneStep, `a duration from 0s to 168h, such as "30s", or "manual"`, setObserve},
		{SwitchBackAnnotation, blueGreen, `a duration from 0s to 168h, such as "2m"`, setSwitchBack},
		{HeaderAnnotation, split, `a header's name and value, such as "Muster-Preview=4f1c9a7e"`, setHeader},
		{CookieAnnotation, split, `a cookie's name and value, such as "preview=true"`, setCookie},
		{HostAnnotation, split, `a lowercase hostname without a port, such as "preview.example.com"`, setHost},
		{MaxRestartsAnnotation, nil, `a whole number that is not negative, such as "1"`, setMaxRestarts},
		{ReadyTimeoutAnnotation, nil, `a duration from 1s to 168h, such as "2m"`, setReadyTimeout},
		{MaxLatencyAnnotation, split, latencyForm, setMaxLatency},
		{QueryAnnotation, nil, queryForm, setQuery},
	}
}

// Options returns the annotations that adjust a strategy.
func Options() (keys []string) {
	for _, o := range options() {
		keys = append(keys, o.key)
	}
	return keys
}

// Path returns the field path of a workload's annotation.
func Path(annotation string) *field.Path {
	return field.NewPath("metadata", "annotations").Key(annotation)
}

// Parse returns the policy of a Deployment, DaemonSet or StatefulSet. The policy is nil without StrategyAnnotation,
// and if there are errors. Parse ignores unknown annotations and does not parse the query; admission checks both.
func Parse(kind string, annotations map[string]string) (*Policy, field.ErrorList) {
	name, found := annotations[StrategyAnnotation]
	if !found {
		return nil, nil
	}
	policy, err := defaults(kind, Strategy(name))
	if err != nil {
		return nil, field.ErrorList{err}
	}
	var errs field.ErrorList
	for _, o := range options() {
		value, found := annotations[o.key]
		if !found {
			continue
		}
		if o.strategies != nil && !slices.Contains(o.strategies, policy.Strategy) {
			detail := fmt.Sprintf("applies only if %s is %s, not %q", StrategyAnnotation, alternatives(o.strategies), name)
			errs = append(errs, field.Forbidden(Path(o.key), detail))
			continue
		}
		valid := o.set(policy, strings.TrimSpace(value))
		if !valid {
			errs = append(errs, field.Invalid(Path(o.key), fmt.Sprintf("%.200s", value), "must be "+o.form))
		}
	}
	if errs != nil {
		return nil, errs
	}
	return policy, nil
}

func defaults(kind string, strategy Strategy) (*Policy, *field.Error) {
	supported := []Strategy{Rolling}
	if kind == "Deployment" {
		supported = append(supported, Canary, BlueGreen)
	}
	if !slices.Contains(supported, strategy) {
		return nil, field.Invalid(Path(StrategyAnnotation), fmt.Sprintf("%.200s", strategy),
			fmt.Sprintf("must be %s for a %s", alternatives(supported), kind))
	}
	policy := &Policy{
		Strategy: strategy,
		Halt:     kind == "StatefulSet",
		Steps:    []Step{{Duration: 30 * time.Second}},
		Checks:   Checks{MaxRestarts: 1, ReadyTimeout: 2 * time.Minute},
	}
	if strategy == Canary {
		policy.Steps = []Step{{Weight: 10, Duration: time.Minute}, {Weight: 50, Duration: time.Minute}}
	}
	if strategy == BlueGreen {
		policy.SwitchBack = 2 * time.Minute
	}
	return policy, nil
}

func alternatives(strategies []Strategy) string {
	quoted := make([]string, len(strategies))
	for i, s := range strategies {
		quoted[i] = strconv.Quote(string(s))
	}
	return strings.Join(quoted, " or ")
}

// previewPair matches a name and value that are valid in both a header and a cookie.
var previewPair = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[\w.-]{1,128}=[!#-+\--:<-\[\]-~]{1,256}$`)
})

func setOnFailure(p *Policy, value string) bool {
	p.Halt = value == "halt"
	return p.Halt || value == "rollback"
}

func setSteps(p *Policy, value string) bool {
	p.Steps = nil
	previous := 1
	for text := range strings.SplitSeq(value, ",") {
		percent, wait, _ := strings.Cut(text, "%")
		weight, err := strconv.Atoi(strings.TrimSpace(percent))
		step, ok := parseWait(strings.TrimSpace(wait), time.Second)
		if err != nil || !ok || weight < previous || weight > 99 || len(p.Steps) == maxSteps {
			return false
		}
		step.Weight = weight
		previous = weight
		p.Steps = append(p.Steps, step)
	}
	return true
}

func setObserve(p *Policy, value string) (ok bool) {
	p.Steps[0], ok = parseWait(value, 0)
	return ok
}

func setSwitchBack(p *Policy, value string) (ok bool) {
	p.SwitchBack, ok = parseDuration(value, 0)
	return ok
}

func setHeader(p *Policy, value string) bool {
	p.Preview.Header = value
	return previewPair().MatchString(value)
}

func setCookie(p *Policy, value string) bool {
	p.Preview.Cookie = value
	return previewPair().MatchString(value)
}

func setHost(p *Policy, value string) bool {
	p.Preview.Host = value
	return len(validation.IsDNS1123Subdomain(value)) == 0
}

func setReadyTimeout(p *Policy, value string) (ok bool) {
	p.Checks.ReadyTimeout, ok = parseDuration(value, time.Second)
	return ok
}

func setQuery(p *Policy, value string) bool {
	p.Checks.Query = value
	return value != "" && len(value) <= maxQueryBytes
}

func setMaxRestarts(p *Policy, value string) bool {
	n, err := strconv.ParseInt(value, 10, 32)
	p.Checks.MaxRestarts = int32(n)
	return err == nil && n >= 0
}

func setMaxLatency(p *Policy, value string) bool {
	percentile, limit, _ := strings.Cut(value, " ")
	number, prefixed := strings.CutPrefix(percentile, "p")
	percent, err := strconv.ParseFloat(number, 64)
	latency, ok := parseDuration(strings.TrimSpace(limit), time.Millisecond)
	p.Checks.LatencyQuantile = percent / 100
	p.Checks.MaxLatency = latency
	return prefixed && err == nil && percent >= 50 && percent <= 99.9 && ok
}

func parseWait(value string, least time.Duration) (Step, bool) {
	if value == manual {
		return Step{Manual: true}, true
	}
	d, ok := parseDuration(value, least)
	return Step{Duration: d}, ok
}

func parseDuration(value string, least time.Duration) (time.Duration, bool) {
	d, err := time.ParseDuration(value)
	return d, err == nil && d >= least && d <= maxDuration
}
