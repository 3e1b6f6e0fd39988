// Package dump collects a support dump: an archive of diagnostic data that is safe to share.
//
// Nothing is copied verbatim. Objects are filtered by an allowlist of fields (fields.go), and logs and other
// text are redacted (redact.go). Whatever cannot be collected is listed in the summary, and does not stop the
// rest.
package dump

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/doctor"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/sdk"
)

// Config provides the data sources.
type Config struct {
	// Connect returns an administrator's access to the cluster. Collect closes the client.
	Connect func() (kubeconfig.Access, *sdk.Client, error)
	// Journal, Doctor and Health inspect this machine. Each returns when its context ends.
	Journal func(context.Context) ([]byte, error)
	Doctor  func(context.Context) []doctor.Finding
	Health  func(context.Context) ([]health.Report, error)
	// Certificates returns the readable certificates of local members and of the kubeconfig.
	Certificates func() ([]certificates.Certificate, error)
	// MaxBytes limits the total uncompressed size.
	MaxBytes int
	// Progress gets a line for each step.
	Progress io.Writer
}

// Dump is what was collected.
type Dump struct {
	config Config
	taken  time.Time

	mu      sync.Mutex
	files   map[string][]byte
	bytes   int
	summary summary
	// logs maps each process to the directory that contains its log.
	logs map[string]string
}

// Collect returns when the dump is complete, or soon after ctx ends.
func Collect(ctx context.Context, config Config) *Dump {
	d := &Dump{config: config, taken: time.Now(), files: map[string][]byte{}, logs: map[string]string{}, summary: summary{}}
	var group sync.WaitGroup
	group.Go(func() { d.thisMachine(ctx) })
	group.Go(func() { d.cluster(ctx) })
	group.Wait()
	return d
}

// add adds a file if it fits within MaxBytes.
func (d *Dump) add(name string, content []byte) {
	d.mu.Lock()
	fits := d.bytes+len(content) <= d.config.MaxBytes
	if fits {
		d.files[name], d.bytes = content, d.bytes+len(content)
	}
	d.mu.Unlock()
	if !fits {
		d.missing(name, errTooLarge)
	}
}

func (d *Dump) addJSON(name string, value any) {
	content, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		d.missing(name, err)
		return
	}
	d.add(name, append(content, '\n'))
}

func (d *Dump) progress(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, _ = fmt.Fprintf(d.config.Progress, format+"\n", args...)
}

// Name returns the name of the archive's top-level directory.
func (d *Dump) Name() string { return "muster-dump-" + d.taken.UTC().Format("20060102-150405") }

// Archive writes a .tar.gz, whose first file is the summary.
func (d *Dump) Archive(out io.Writer) error {
	compressed := gzip.NewWriter(out)
	archive := tar.NewWriter(compressed)
	write := func(name string, content []byte) error {
		header := &tar.Header{Name: d.Name() + "/" + name, Size: int64(len(content)), Mode: 0o600, ModTime: d.taken.Truncate(time.Second)}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		_, err := archive.Write(content)
		return err
	}
	if err := write("summary.txt", []byte(d.Summary())); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		if err := write(name, d.files[name]); err != nil {
			return err
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return compressed.Close()
}
