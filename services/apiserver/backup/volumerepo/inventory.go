package volumerepo

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// An inventory is a text file with a line for each snapshot. Its last line proves that it is complete.
// Messages and the manual call it the catalog, because an inventory there lists an application's objects.
const (
	inventoryHeader = "# PVC REPOSITORY SNAPSHOT TAKEN\n"
	inventoryEnd    = "# end\n"
)

// SaveInventory records the snapshots that belong to a backup of the cluster. Prune keeps them while that
// backup exists.
func (s Set) SaveInventory(ctx context.Context, of backup.Name, volumes []backup.Volume) error {
	text := []byte(inventoryHeader)
	for _, v := range volumes {
		claim := "-"
		if v.Claim != "" {
			// A PersistentVolume's claimRef is not validated.
			claim = strings.Join(strings.Fields(strings.TrimLeft(v.Namespace, "#")+"/"+v.Claim), "")
		}
		if v.HostPath != "" {
			claim = strings.Join(strings.Fields(v.Node+":"+v.HostPath), "_")
		}
		text = fmt.Appendf(text, "%s %s %s %s\n", claim, v.Handle, v.Snapshot, v.Taken.UTC().Format(time.RFC3339))
	}
	name := s.Path(inventoryOf(of.String()))
	if err := s.Tree.Save(ctx, name, append(text, inventoryEnd...)); err != nil {
		return fmt.Errorf("save catalog %s: %w", name, err)
	}
	return nil
}

// inventoryOf returns the name of the inventory that belongs to a backup's file.
func inventoryOf(file string) string { return strings.TrimSuffix(file, ageSuffix) + inventorySuffix }

// Inventoried returns the backups that have an inventory, by the names of their files.
func (s Set) Inventoried(ctx context.Context) (map[string]bool, error) {
	files, err := s.Tree.List(ctx, s.dir(), false)
	found := map[string]bool{}
	for _, f := range files {
		if base, ok := strings.CutSuffix(f.Name, inventorySuffix); ok {
			found[base+ageSuffix] = true
		}
	}
	return found, err
}

// inventory has a snapshot for each handle.
type inventory []inventoryEntry

type inventoryEntry struct {
	handle   string
	snapshot restic.ID
}

func (s Set) readInventory(ctx context.Context, name string) (entries inventory, err error) {
	data, err := s.Tree.Load(ctx, s.Path(name), 0, 0)
	if err != nil {
		return nil, err
	}
	damaged := fmt.Errorf("the catalog %s is damaged: repair or delete it", s.Path(name))
	if !strings.HasSuffix(strings.TrimSpace(string(data)), strings.TrimSpace(inventoryEnd)) {
		return nil, damaged
	}
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		if len(fields) < 3 {
			return nil, damaged
		}
		id, err := restic.ParseID(fields[2])
		if err != nil {
			return nil, damaged
		}
		entries = append(entries, inventoryEntry{fields[1], id})
	}
	return entries, nil
}
