package cli

import "github.com/spf13/cobra"

func newVolume() *cobra.Command {
	c := &cobra.Command{
		Use:   "volume",
		Short: "Manage local volumes, their snapshots and their standbys",
		Long: `Manage local volumes. A local volume is a PersistentVolume of the default StorageClass,
or of another class with the provisioner muster.io/local.`,
	}
	c.AddCommand(newVolumeSnapshot(), newSnapshotAPI())
	c.AddCommand(newVolumeHistory(), newVolumeRestore())
	c.AddCommand(newVolumeTrash(), newVolumeAdopt(), newVolumeImport(), newVolumeExport())
	c.AddCommand(newVolumeList(), newVolumeMove(), newVolumePromote())
	return c
}
