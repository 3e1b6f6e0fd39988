package restic_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/restictest"
)

// harms are the ways in which a file can be damaged. A nil result removes the file.
var harms = map[string]func(data []byte) []byte{
	"alter the start": func(data []byte) []byte { data[20]++; return data },
	"alter the end":   func(data []byte) []byte { data[len(data)-10]++; return data },
	"truncate":        func(data []byte) []byte { return data[:len(data)/2] },
	"remove":          func([]byte) []byte { return nil },
}

func harm(t testing.TB, backend restic.Backend, name, kind string) {
	t.Helper()
	data, err := backend.Load(t.Context(), name, 0, 0)
	check(t, err)
	data = harms[kind](data)
	if data == nil {
		check(t, backend.Remove(t.Context(), name))
	} else {
		check(t, backend.Save(t.Context(), name, data))
	}
}

// readAll verifies every pack, and returns the first error.
func readAll(t testing.TB, repo *restic.Repository) error {
	sampler, err := repo.NewSampler(t.Context())
	for err == nil {
		_, err = sampler.Next(t.Context())
	}
	if errors.Is(err, restic.ErrAllRead) {
		return nil
	}
	return err
}

func TestKnownDamageIsNotBuiltUpon(t *testing.T) {
	base := restictest.NewMemory()
	dir, _, newer := twoSnapshots(t, base)
	want := describe(t, dir)
	finders := map[string]func(*restic.Repository) error{
		"restore": func(repo *restic.Repository) error { return repo.Restore(t.Context(), newer, t.TempDir()) },
		"verify":  func(repo *restic.Repository) error { return readAll(t, repo) },
	}
	for _, kind := range []string{"data", "index", "snapshots"} {
		files, _ := list(t, base, kind)
		for _, f := range files {
			for how := range harms {
				for finder, find := range finders {
					m := base.Clone()
					harm(t, m, f.Name, how)
					repo := initRepository(t, m)
					if find(repo) == nil {
						continue
					}
					id, _ := backUp(t, repo, dir, newer)
					restored := t.TempDir()
					if err := errors.Join(repo.Restore(t.Context(), id, restored), readAll(t, repo)); err != nil {
						t.Fatalf("%s %s, found by %s: %v", how, f.Name, finder, err)
					}
					wantTree(t, restored, want)
				}
			}
		}
	}
}

func TestRepairReadsEveryPack(t *testing.T) {
	m := restictest.NewMemory()
	dir, _, newer := twoSnapshots(t, m)
	repo := initRepository(t, m)
	packs, _ := list(t, m, "data")
	for _, p := range packs {
		harm(t, m, p.Name, "alter the start")
	}
	if err := readAll(t, repo); !errors.Is(err, restic.ErrDamaged) {
		t.Fatalf("the verification returned %v", err)
	}
	for n, done := int32(0), false; !done; n++ {
		interrupted := m.Clone()
		repo := initRepository(t, interrupted)
		failAfter(interrupted, n)
		done = repo.Repair(t.Context()) == nil
		interrupted.Before = nil
		id, _ := backUp(t, repo, dir, newer)
		wantRestored(t, repo, id, describe(t, dir))
	}
}

func TestRepairSalvagesWhatTheVolumeNoLongerHas(t *testing.T) {
	for _, how := range []string{"alter the end", "lose the indexes"} {
		m := restictest.NewMemory()
		_, older, _ := twoSnapshots(t, m)
		repo, before := initRepository(t, m), t.TempDir()
		check(t, repo.Restore(t.Context(), older, before))
		kind := "data"
		if how == "lose the indexes" {
			kind, how = "index", "remove"
		}
		files, _ := list(t, m, kind)
		for _, f := range files {
			harm(t, m, f.Name, how)
		}
		_ = readAll(t, repo)
		check(t, repo.Repair(t.Context()))
		check(t, repo.Prune(t.Context(), nil))
		check(t, readAll(t, repo))
		wantRestored(t, repo, older, describe(t, before))
	}
}

func TestLostDataDoesNotRestartTheRepair(t *testing.T) {
	m := restictest.NewMemory()
	dir, older, newer := twoSnapshots(t, m)
	repo := initRepository(t, m)
	packs, _ := list(t, m, "data")
	for _, p := range packs {
		harm(t, m, p.Name, "truncate")
	}
	_ = readAll(t, repo)
	id, _ := backUp(t, repo, dir, newer)
	if err := repo.Restore(t.Context(), older, t.TempDir()); !errors.Is(err, restic.ErrDamaged) {
		t.Fatalf("Restore = %v", err)
	}
	check(t, repo.Check(t.Context(), id))
}

func TestFilesThatArePutBackAreUsedAgain(t *testing.T) {
	base := restictest.NewMemory()
	dir, _, newer := twoSnapshots(t, base)
	for _, kind := range []string{"data", "snapshots"} {
		m := base.Clone()
		repo := initRepository(t, m)
		files, _ := list(t, m, kind)
		for _, f := range files {
			harm(t, m, f.Name, "alter the start")
		}
		check(t, m.Save(t.Context(), "muster/damaged", nil))
		check(t, repo.Repair(t.Context()))
		if err := repo.Prune(t.Context(), nil); !errors.Is(err, restic.ErrDamaged) {
			t.Errorf("%s: Prune = %v", kind, err)
		}
		check(t, repo.KnownDamage(t.Context()))
		for _, f := range files {
			data, err := base.Load(t.Context(), f.Name, 0, 0)
			check(t, errors.Join(err, m.Save(t.Context(), f.Name, data)))
		}
		_ = repo.Restore(t.Context(), newer, t.TempDir()) // The first attempt finds the packs.
		wantRestored(t, repo, newer, describe(t, dir))
	}
}

func TestInitReplacesADamagedConfig(t *testing.T) {
	for how := range harms {
		m := restictest.NewMemory()
		dir, _, newer := twoSnapshots(t, m)
		harm(t, m, "config", how)
		wantRestored(t, initRepository(t, m), newer, describe(t, dir))
	}
}

func TestSamplersTakeUpEachOthersWork(t *testing.T) {
	m, dir := restictest.NewMemory(), t.TempDir()
	for i := range 4 {
		write(t, dir, fmt.Sprint(i), noise(byte(i), 100))
		backUp(t, initRepository(t, m), dir, restic.ID{})
	}
	reads, want := map[string]int{}, map[string]int{}
	packs, _ := list(t, m, "data")
	for _, p := range packs {
		want[p.Name] = 2
	}
	m.Before = func(operation, name string) error {
		if operation == "load" && strings.HasPrefix(name, "data/") {
			reads[name]++
		}
		return nil
	}
	for range 2 * len(packs) {
		sampler, err := initRepository(t, m).NewSampler(t.Context())
		check(t, err)
		_, err = sampler.Next(t.Context())
		check(t, errors.Join(err, sampler.Save(t.Context())))
	}
	if !maps.Equal(reads, want) {
		t.Errorf("the packs were read %v times, want %v", reads, want)
	}
}
