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
	name := s.Path(strings.TrimSuffix(of.String(), ageSuffix) + inventorySuffix)
	if err := s.Tree.Save(ctx, name, append(text, inventoryEnd...)); err != nil {
		return fmt.Errorf("save catalog %s: %w", name, err)
	}
	return nil
}

// readInventory adds an inventory's volumes and snapshots to keep.
func (s Set) readInventory(ctx context.Context, name string, keep Retention) error {
	data, err := s.Tree.Load(ctx, s.Path(name), 0, 0)
	if err != nil {
		return err
	}
	damaged := fmt.Errorf("the catalog %s is damaged: repair or delete it", s.Path(name))
	if !strings.HasSuffix(strings.TrimSpace(string(data)), strings.TrimSpace(inventoryEnd)) {
		return damaged
	}
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		if len(fields) < 3 {
			return damaged
		}
		if _, err := restic.ParseID(fields[2]); err != nil {
			return damaged
		}
		keep.Handles[fields[1]], keep.Snapshots[fields[2]] = true, true
	}
	return nil
}
