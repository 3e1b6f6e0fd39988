// Package sysctl sets kernel parameters in the calling thread's network namespace, and restores them later.
package sysctl

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/durable"
)

const (
	root       = "/proc/sys"
	bootIDFile = "/proc/sys/kernel/random/boot_id"
)

// The kernel resets accept_redirects whenever ip_forward changes: off for a router and on otherwise, even if
// the administrator had disabled it.
const (
	forwarding = "net/ipv4/ip_forward"
	redirects  = "net/ipv4/conf/all/accept_redirects"
)

// Journal is a file that records the original values of sysctls. The zero Journal records nothing.
type Journal struct{ Path string }

// record is the journal's content. A reboot invalidates it, because the machine's own configuration applies
// again.
type record struct {
	BootID  string            `json:"bootID"`
	Changes map[string]change `json:"changes"` // by name
}

type change struct {
	Was string `json:"was"`
	Now string `json:"now"`
}

// Set writes settings given as "net/ipv4/ip_forward=1". It skips those that already have the value, so that a
// preconfigured read-only /proc/sys works.
func (j Journal) Set(settings ...string) error {
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		present, err := read(name)
		if err != nil {
			return err
		}
		if present == value {
			continue
		}
		// Record the old value first, so that it survives a crash.
		if err := j.note(name, change{Was: present, Now: value}); err != nil {
			return err
		}
		if name == forwarding {
			if err := j.noteRedirects(value); err != nil {
				return err
			}
		}
		err = write(name, value)
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EROFS) {
			return fmt.Errorf("sysctl %s is %s and must be %s, but is not writable: %w", name, present, value, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Original returns the value that a setting had before Set changed it, or "" if the setting cannot be read.
func (j Journal) Original(name string) string {
	r, _ := j.load() // The zero Journal has no changes.
	if c, ok := r.Changes[name]; ok {
		return c.Was
	}
	present, _ := read(name)
	return present
}

// Restore restores the original values and deletes the journal. It skips the settings in keep, and those that
// another program has changed since.
func (j Journal) Restore(keep ...string) error {
	r, err := j.load()
	if err != nil {
		return err
	}
	for _, name := range keep {
		delete(r.Changes, name)
		if name == forwarding {
			delete(r.Changes, redirects)
		}
	}
	var errs []error
	for name, c := range r.Changes {
		present, err := read(name)
		if err == nil && present == c.Now {
			continue
		}
		delete(r.Changes, name)
		if !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	if c, ok := r.Changes[forwarding]; ok { // before redirects
		errs = append(errs, write(forwarding, c.Was))
		delete(r.Changes, forwarding)
	}
	for name, c := range r.Changes {
		errs = append(errs, write(name, c.Was))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := os.Remove(j.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// noteRedirects records the side effect of setting ip_forward to the given value.
func (j Journal) noteRedirects(forwards string) error {
	present, err := read(redirects)
	if err != nil {
		return err
	}
	next := "1"
	if forwards != "0" {
		next = "0"
	}
	return j.note(redirects, change{Was: present, Now: next})
}

// note records a setting's original value and its latest one.
func (j Journal) note(name string, c change) error {
	if j.Path == "" {
		return nil
	}
	r, err := j.load()
	if err != nil {
		return err
	}
	if old, ok := r.Changes[name]; ok && old.Now == c.Was {
		c.Was = old.Was
	}
	r.Changes[name] = c
	content, err := json.Marshal(r)
	if err != nil {
		return err
	}
	// No fsync is needed: the settings do not survive a power loss either.
	if err := durable.ReplaceFileNoSync(j.Path, content, 0o600); err != nil {
		return fmt.Errorf("record sysctl %s: %w", name, err)
	}
	return nil
}

// load returns an empty record if there is none from this boot.
func (j Journal) load() (record, error) {
	boot, err := os.ReadFile(bootIDFile)
	if err != nil {
		return record{}, fmt.Errorf("read the machine's boot ID: %w", err)
	}
	empty := record{BootID: strings.TrimSpace(string(boot)), Changes: map[string]change{}}
	content, err := os.ReadFile(j.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return empty, nil
	}
	if err != nil {
		return record{}, err
	}
	var r record
	// Treat an unreadable record as missing.
	if json.Unmarshal(content, &r) != nil || r.BootID != empty.BootID || r.Changes == nil {
		return empty, nil
	}
	return r, nil
}

func read(name string) (string, error) {
	content, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		return "", fmt.Errorf("sysctl %s: %w", name, err)
	}
	return strings.TrimSpace(string(content)), nil
}

func write(name, value string) error {
	if err := os.WriteFile(filepath.Join(root, name), []byte(value), 0); err != nil {
		return fmt.Errorf("sysctl %s: %w", name, err)
	}
	return nil
}
