package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"

	"github.com/musterhq/muster/internal/text/bytesize"
)

// Pruned is the result of a prune.
type Pruned struct {
	// Removed counts images by repository, and Kept by the reason for which they stay.
	Removed map[string]int `json:"removed"`
	Kept    map[string]int `json:"kept"`
	Servers []Swept        `json:"servers"`
}

// Swept is what one server has deleted, in bytes.
type Swept struct {
	Server string `json:"server"`
	Freed  int64  `json:"freed"`
	// Size is what remains. It includes Pending, which belongs to unfinished pushes.
	Size    int64  `json:"size"`
	Pending int64  `json:"pending"`
	Error   string `json:"error"`
}

// Prune removes the unused images. With all, it does not wait for their grace periods.
func (s Servers) Prune(ctx context.Context, all, dryRun bool) (pruned Pruned, err error) {
	response, err := s.request(ctx, http.MethodDelete, fmt.Sprintf("_unused?all=%t&dryRun=%t", all, dryRun))
	switch {
	case errors.Is(err, ErrDenied):
		return pruned, fmt.Errorf("%w: only an administrator can remove unused images", err)
	case err != nil:
		return pruned, err
	}
	return pruned, response.decode(&pruned)
}

func (a *shortResponse) decode(into any) error {
	if err := a.expect(http.StatusOK); err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(a.body), into); err != nil {
		return fmt.Errorf("%s: %w", a.request, err)
	}
	return nil
}

// keptFor explains the reasons for which images stay.
var keptFor = []struct{ reason, text string }{
	{"tagged", "with a tag: `muster image remove` removes a tag"},
	{"inUse", "that a pod, a workload, a revision or another object names"},
	{"backup", "that a retained backup needs"},
	{"history", "that `muster undo` needs"},
	{"recent", "in a grace period: --all removes them"},
}

// Print describes the result. It returns an error if a server has not freed its space.
func (p Pruned) Print(out io.Writer, dryRun bool) error {
	removed, freed, kept := "Removed", "Freed", "Kept"
	if dryRun {
		removed, freed, kept = "Would remove", "Would free", "Would keep"
	}
	for _, name := range slices.Sorted(maps.Keys(p.Removed)) {
		_, _ = fmt.Fprintf(out, "%s %s of %s\n", removed, countImages(p.Removed[name]), name)
	}
	if len(p.Removed) == 0 {
		_, _ = fmt.Fprintln(out, "No image to remove")
	}
	for _, k := range keptFor {
		if n := p.Kept[k.reason]; n > 0 {
			_, _ = fmt.Fprintf(out, "%s %s %s\n", kept, countImages(n), k.text)
		}
	}
	var failures []error
	for _, s := range p.Servers {
		if s.Error != "" {
			failures = append(failures, fmt.Errorf("server %s has not freed the space: %s", s.Server, s.Error))
			continue
		}
		pending := ""
		if s.Pending > 0 {
			pending = ", including " + bytesize.Format(s.Pending) + " for unfinished pushes"
		}
		_, _ = fmt.Fprintf(out, "%s %s on server %s, leaving %s%s\n", freed, bytesize.Format(s.Freed), s.Server, bytesize.Format(s.Size), pending)
	}
	return errors.Join(failures...)
}

func countImages(n int) string {
	if n == 1 {
		return "1 image"
	}
	return fmt.Sprintf("%d images", n)
}

// Usage describes the size of the registry on one server. It is "" if the user may not read it.
func (s Servers) Usage(ctx context.Context) string {
	var usage struct {
		Server   string `json:"server"`
		Size     int64  `json:"size"`
		Untagged int    `json:"untagged"`
	}
	response, err := s.request(ctx, http.MethodGet, "_usage")
	if err != nil || response.decode(&usage) != nil {
		return ""
	}
	text := fmt.Sprintf("The registry uses %s on server %s", bytesize.Format(usage.Size), usage.Server)
	if usage.Untagged > 0 {
		text += ", with " + countImages(usage.Untagged) + " without a tag"
	}
	return text + "."
}
