package registry

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
)

// Placeholders for missing values in table cells, as in kubectl.
const (
	NoneCell    = "<none>"
	UnsetCell   = "<unset>"
	UnknownCell = "<unknown>"
)

// ColumnOf defines a column whose value is computed from the object only.
func ColumnOf[T Object](name, typ, description string, value func(T) any) Column {
	return Column{
		Name: name, Type: typ, Description: description,
		Value: func(obj Object, _ time.Time) any { return value(obj.(T)) },
	}
}

// Wide marks a column to be shown only with -o wide.
func Wide(c Column) Column {
	c.Wide = true
	return c
}

// Narrow marks columns to be always shown.
func Narrow(columns []Column) []Column {
	for i := range columns {
		columns[i].Wide = false
	}
	return columns
}

// Age is the column with the time since the object was created.
func Age() Column {
	return Column{
		Name: "Age", Type: "string",
		Description: metav1.ObjectMeta{}.SwaggerDoc()["creationTimestamp"],
		Value: func(obj Object, now time.Time) any {
			return Since(obj.GetCreationTimestamp().Time, now)
		},
	}
}

// Since formats the time between t and now as kubectl does: "5m", "3d2h".
func Since(t, now time.Time) string {
	if t.IsZero() {
		return UnknownCell
	}
	return duration.HumanDuration(now.Sub(t))
}

// OrNone returns s, or "<none>" if s is empty.
func OrNone(s string) string {
	return cmp.Or(s, NoneCell)
}

// Shorten joins the first items, up to limit, and adds how many more there are.
func Shorten(items []string, limit int, empty string) string {
	return FirstOf(items[:min(len(items), limit)], len(items), empty)
}

// FirstOf is Shorten for a caller that has only the first items, and the total number.
func FirstOf(first []string, total int, empty string) string {
	if total == 0 {
		return empty
	}
	if total == len(first) {
		return strings.Join(first, ",")
	}
	return fmt.Sprintf("%s + %d more...", strings.Join(first, ","), total-len(first))
}
