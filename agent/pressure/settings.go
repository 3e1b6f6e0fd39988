package pressure

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/badflag"
)

// Settings are kubelet's eviction settings, with the same names.
type Settings struct {
	// Hard thresholds such as "memory.available<500Mi" or "nodefs.available<5%". An unlisted signal keeps its
	// default, and 0% disables a signal.
	Hard []string
	// Soft thresholds evict once they have been met for the signal's SoftGracePeriod ("1m30s"). Pods then get
	// their own grace period, capped at MaxPodGracePeriod seconds unless that is negative.
	Soft              []string
	SoftGracePeriod   map[string]string
	MaxPodGracePeriod int
	// MinimumReclaim is how much must be freed beyond the threshold.
	MinimumReclaim map[string]string
	// TransitionPeriod is how long a condition stays set after its threshold was last met, which prevents
	// flapping; DefaultTransitionPeriod if 0.
	TransitionPeriod time.Duration
}

// DefaultTransitionPeriod is kubelet's.
const DefaultTransitionPeriod = 5 * time.Minute

// Thresholds parses the settings. The result is sorted by urgency, with a signal's hard threshold before its
// soft one.
func (s Settings) Thresholds() ([]Threshold, error) {
	hard, err := parse("eviction-hard", s.Hard)
	if err != nil {
		return nil, err
	}
	var out []Threshold
	for _, m := range signalTable {
		below, set := hard[m.signal]
		if !set {
			below = m.defaultThreshold
		}
		// Kubelet has no default PID threshold, so only a configured one evicts.
		out = append(out, Threshold{Signal: m.signal, Below: below, ConditionOnly: !set && m.signal == Processes})
	}
	soft, err := parse("eviction-soft", s.Soft)
	if err != nil {
		return nil, err
	}
	for _, signal := range slices.Sorted(maps.Keys(soft)) {
		gracePeriod, err := time.ParseDuration(s.SoftGracePeriod[string(signal)])
		if err != nil || gracePeriod <= 0 {
			return nil, badflag.Errorf("eviction-soft", "eviction-soft: %s requires a duration in eviction-soft-grace-period, such as %s=1m30s", signal, signal)
		}
		out = append(out, Threshold{Signal: signal, Below: soft[signal], GracePeriod: gracePeriod})
	}
	for name := range s.SoftGracePeriod {
		if _, ok := soft[Signal(name)]; !ok {
			return nil, badflag.Errorf("eviction-soft-grace-period", "eviction-soft-grace-period: %s has no threshold in eviction-soft", name)
		}
	}
	for name, text := range s.MinimumReclaim {
		if _, ok := of(Signal(name)); !ok {
			return nil, badflag.Errorf("eviction-minimum-reclaim", "eviction-minimum-reclaim: %w", unknown(name))
		}
		amount, err := parseAmount(text)
		if err != nil {
			return nil, badflag.Errorf("eviction-minimum-reclaim", "eviction-minimum-reclaim: %s: %w", name, err)
		}
		for i := range out {
			if out[i].Signal == Signal(name) {
				out[i].MinReclaim = amount
			}
		}
	}
	if s.TransitionPeriod < 0 {
		return nil, badflag.Errorf("eviction-pressure-transition-period", "eviction-pressure-transition-period cannot be negative")
	}
	// A zero threshold is disabled.
	out = slices.DeleteFunc(out, func(t Threshold) bool { return t.Below == Amount{} })
	slices.SortStableFunc(out, func(a, b Threshold) int { return a.Signal.urgency() - b.Signal.urgency() })
	return out, nil
}

func parse(flag string, list []string) (map[Signal]Amount, error) {
	out := map[Signal]Amount{}
	for _, text := range list {
		name, value, ok := strings.Cut(text, "<")
		if !ok {
			return nil, badflag.Errorf(flag, "%s: invalid threshold %q: use a form such as memory.available<500Mi or nodefs.available<5%%", flag, text)
		}
		signal := Signal(strings.TrimSpace(name))
		if _, ok := of(signal); !ok {
			return nil, badflag.Errorf(flag, "%s: %w", flag, unknown(name))
		}
		if _, twice := out[signal]; twice {
			return nil, badflag.Errorf(flag, "%s: %s is specified twice", flag, signal)
		}
		amount, err := parseAmount(strings.TrimSpace(value))
		if err != nil {
			return nil, badflag.Errorf(flag, "%s: %s: %w", flag, signal, err)
		}
		out[signal] = amount
	}
	return out, nil
}

func unknown(name string) error {
	var all []string
	for _, m := range signalTable {
		all = append(all, string(m.signal))
	}
	return fmt.Errorf("unknown signal %q: use one of %s", name, strings.Join(all, ", "))
}
