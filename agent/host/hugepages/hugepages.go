// Package hugepages reads the host's huge pages, and converts between the resource names and sizes of huge
// pages.
package hugepages

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/bounded"
)

// Amounts maps a page size to an amount of memory, both in bytes.
type Amounts map[int64]int64

// Reserved returns the huge pages that are preallocated on this host.
func Reserved() Amounts { return reserved("/sys/kernel/mm/hugepages") }

func reserved(dir string) Amounts {
	out := Amounts{}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return out // The kernel may not support huge pages.
	}
	for _, e := range entries {
		kib, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimPrefix(e.Name(), "hugepages-"), "kB"), 10, 64)
		if err != nil {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, e.Name(), "nr_hugepages"))
		if err != nil {
			continue
		}
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
			out[kib<<10] = n * kib << 10
		}
	}
	return out
}

// Of returns the huge pages in a list of resources.
func Of(list corev1.ResourceList) Amounts {
	out := Amounts{}
	for name, amount := range list {
		if size, ok := PageSize(string(name), corev1.ResourceHugePagesPrefix); ok {
			out[size] = amount.Value()
		}
	}
	return out
}

// PageSize reads the size of pages from a name such as hugepages-2Mi.
func PageSize(name, prefix string) (int64, bool) {
	text, ok := strings.CutPrefix(name, prefix)
	if !ok {
		return 0, false
	}
	size, err := bounded.Quantity(text)
	return size.Value(), err == nil && size.Value() > 0
}

// Resource returns the resource name for a page size, such as hugepages-2Mi.
func Resource(size int64) corev1.ResourceName {
	return corev1.ResourceName(corev1.ResourceHugePagesPrefix + resource.NewQuantity(size, resource.BinarySI).String())
}

// KernelSize formats a page size as cgroups do, such as 2MB.
func KernelSize(size int64) string {
	unit := 0
	for size%1024 == 0 && unit < 3 {
		size, unit = size/1024, unit+1
	}
	return strconv.FormatInt(size, 10) + []string{"B", "KB", "MB", "GB"}[unit]
}
