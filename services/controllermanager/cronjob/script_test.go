package cronjob_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/testing/script"
)

// TestScripts plays the scripts of testdata. A "_" in a schedule is a space.
func TestScripts(t *testing.T) {
	script.Play(t, func(t *testing.T) func([]string) string {
		s := newSim(t, time.Time{}, batchv1.CronJobSpec{})
		return func(words []string) string { return s.command(t, words) }
	})
}

func (s *sim) command(t *testing.T, words []string) string {
	s.log = nil
	word := ""
	if len(words) > 1 {
		word = words[1]
	}
	switch words[0] {
	case "cronjob": // TIME FIELD=VALUE ...
		*s = *newSim(t, at(t, word), batchv1.CronJobSpec{ConcurrencyPolicy: batchv1.AllowConcurrent, SuccessfulJobsHistoryLimit: new(int32(3)), FailedJobsHistoryLimit: new(int32(1))})
		s.set(t, words[2:])
	case "set":
		s.set(t, words[1:])
	case "run": // until TIME
		s.run(at(t, word))
	case "down": // until TIME, or the clock is set
		s.now = at(t, word)
	case "restart": // the controller, which loses its memory
		s.rescheduled, s.notes = time.Time{}, nil
	case "complete":
		s.end(word, batchv1.JobComplete)
	case "fail":
		s.end(word, batchv1.JobFailed)
	case "lose":
		delete(s.jobs, word)
	case "status":
		st := s.cron.Status
		var active []string
		for _, ref := range st.Active {
			active = append(active, ref.Name+"/"+string(ref.UID))
		}
		return fmt.Sprintf("active=%v last=%v successful=%v\n", active, clock(st.LastScheduleTime), clock(st.LastSuccessfulTime))
	case "jobs":
		var names []string
		for name := range s.jobs {
			names = append(names, name)
		}
		slices.Sort(names)
		return strings.Join(names, " ") + "\n"
	default:
		t.Fatalf("unknown command %q", words[0])
	}
	if len(s.log) == 0 {
		return ""
	}
	return strings.Join(s.log, "\n") + "\n"
}

func (s *sim) set(t *testing.T, fields []string) {
	s.edit(func(cron *batchv1.CronJob) {
		spec := &cron.Spec
		for _, f := range fields {
			key, value, _ := strings.Cut(f, "=")
			switch key {
			case "schedule":
				spec.Schedule = strings.ReplaceAll(value, "_", " ")
				s.rescheduled = s.now
			case "zone":
				spec.TimeZone = &value
			case "policy":
				spec.ConcurrencyPolicy = batchv1.ConcurrencyPolicy(value)
			case "suspend":
				spec.Suspend = new(value == "true")
			case "deadline":
				n, err := strconv.ParseInt(value, 10, 64)
				if err != nil {
					t.Fatal(err)
				}
				spec.StartingDeadlineSeconds = &n
			default:
				t.Fatalf("unknown field %q", key)
			}
		}
	})
}

func at(t *testing.T, text string) time.Time {
	when, err := time.Parse("2006-01-02T15:04:05", text)
	if err != nil {
		t.Fatal(err)
	}
	return when
}

func clock(t *metav1.Time) string {
	if t == nil {
		return "never"
	}
	return t.UTC().Format(time.TimeOnly)
}
