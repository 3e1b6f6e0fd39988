package view

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// maxColumns limits the printer columns of a CRD, which the API does not.
const maxColumns = 32

// layout defines the cells that depend only on a row's object.
type layout struct {
	columns []registry.Column
	// slot is the index in item.digests: a workload is in its kind's table and in the table of workloads.
	slot int
}

// layoutOf returns the columns of `kubectl get -o wide`, without Name and Age.
func layoutOf(kind *registry.Kind) layout {
	var l layout
	for _, c := range kind.Columns {
		if !strings.EqualFold(c.Name, "Name") && !strings.EqualFold(c.Name, "Age") && len(l.columns) < maxColumns {
			l.columns = append(l.columns, c)
		}
	}
	return l
}

func (l layout) cells(it *item, now time.Time) []string {
	obj, cells := it.outline(), make([]string, len(l.columns))
	for i, c := range l.columns {
		switch value := c.Value(obj, now).(type) {
		case nil:
		case string:
			cells[i] = clipped(value)
		default:
			cells[i] = clipped(fmt.Sprint(value))
		}
	}
	return cells
}

// digest is a row as filters and sorting see it. It does not follow the clock, so that rows keep their order.
type digest struct {
	// text has the name, namespace, status and cells in lower case, on separate lines.
	text string
	// keys has the sort key of each cell.
	keys []string
}

func (l layout) digest(it *item, now time.Time) digest {
	return lazily(&it.digests[l.slot], func() digest {
		keys := l.cells(it, now)
		for i, cell := range keys {
			if cell == registry.NoneCell {
				cell = ""
			}
			keys[i] = strings.ToLower(cell)
		}
		text := strings.Join(keys, "\n") + "\n" + strings.ToLower(it.name+"\n"+it.namespace+"\n"+it.status)
		rest := text // The keys share the text's memory.
		for i, cell := range keys {
			keys[i], rest = sortKey(l.columns[i], rest[:len(cell)], now), rest[len(cell)+1:]
		}
		return digest{text, keys}
	})
}

// sortKey converts the times and sizes in cells to plain numbers.
func sortKey(c registry.Column, cell string, now time.Time) string {
	switch {
	case c.Name == "Duration":
		return strconv.FormatInt(seconds(cell), 10)
	case c.Type == "date" || c.Name == "Last Seen" || c.Name == "First Seen" || c.Name == "Last Schedule":
		if cell == "" || cell[0] == '<' {
			return "never" // after all numbers
		}
		return strconv.FormatInt(1<<40+seconds(cell)-now.Unix(), 10) // the age at a fixed time in the future
	case c.Name == "Capacity" && len(cell) > 1 && len(cell) < 24:
		if size, err := bounded.Quantity(strings.ReplaceAll(strings.ToUpper(cell), "I", "i")); err == nil {
			return strconv.FormatInt(size.Value(), 10)
		}
	}
	return cell
}

// seconds parses a duration as kubectl prints it, such as "3d2h".
func seconds(text string) (total int64) {
	units := [...]int64{1, 60, 3600, 24 * 3600, 365 * 24 * 3600}
	var n int64
	for _, r := range text {
		if unit := strings.IndexRune("smhdy", r); unit >= 0 {
			total, n = total+n*units[unit], 0
		} else if '0' <= r && r <= '9' {
			n = n*10 + int64(r-'0')
		}
	}
	return total
}

// compareNaturally compares texts, and the numbers in them by value: "web-9" is before "web-10".
func compareNaturally(a, b string) int {
	if a == b {
		return 0
	}
	i := 0
	for i < len(a) && i < len(b) && a[i] == b[i] {
		i++
	}
	x, y := leadingDigits(a[i:]), leadingDigits(b[i:])
	if x != y && ((x > 0 && y > 0) || (i > 0 && leadingDigits(a[i-1:i]) > 0)) {
		return cmp.Compare(x, y) // The number with more digits is larger.
	}
	return cmp.Compare(a[i:], b[i:])
}

func leadingDigits(text string) (n int) {
	for n < len(text) && '0' <= text[n] && text[n] <= '9' {
		n++
	}
	return n
}
