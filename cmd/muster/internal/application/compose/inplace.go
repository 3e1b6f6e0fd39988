package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/localnode"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/text/shell"
	"github.com/musterhq/muster/sdk"
)

// The values of --directories.
const (
	CopyDirectories    = "copy"
	InPlaceDirectories = "in-place"
)

// choosePlace decides whether the pods mount this machine's files, and remembers the decision.
func (d *deployment) choosePlace() error {
	previous := d.remembered.InPlace
	if previous == "" && d.Directories != InPlaceDirectories {
		return nil
	}
	if d.Local == nil {
		return fmt.Errorf("the services' files are in %s on node %s, which is mounted in place: run `muster compose up` there",
			previous, d.remembered.Node)
	}
	if d.nodes == nil {
		return errors.New("mounting directories in place needs permission to list nodes, to verify that this machine is one")
	}
	machine := localnode.This()
	if previous != "" {
		if err := d.checkSamePlace(machine); err != nil {
			return err
		}
	}
	if d.Directories == CopyDirectories {
		d.remembered.InPlace = ""
		return d.checkNoWriters()
	}
	node, err := machine.Find(d.nodes, d.Node)
	if err != nil {
		return fmt.Errorf("directories cannot be mounted in place: %w", err)
	}
	d.Node = node
	d.remembered.Node = node
	d.remembered.InPlace = d.file.WorkingDir
	d.mounts.options.InPlace = true
	d.mounts.entersPlace = previous == ""
	return nil
}

// checkSamePlace rejects another checkout of a project that is mounted in place, because it lacks the services' files.
func (d *deployment) checkSamePlace(machine localnode.Machine) error {
	dir := d.remembered.InPlace
	node := d.node(d.remembered.Node)
	if node != nil && machine.Runs(node) && resolved(dir) == resolved(d.file.WorkingDir) {
		return nil
	}
	place := fmt.Sprintf("the services' files are in %s on node %s, which is mounted in place", dir, d.remembered.Node)
	if d.Directories == "" || len(d.deployed(d.before)) > 0 {
		return fmt.Errorf("%s: run the command there\nto use the files in this directory instead, run `%s`, "+
			"bring the services' files here, and add --directories in-place or --directories copy", place, d.downCommand())
	}
	d.Report.Warnf("until now, %s: from now on, the services get the files in %s on this machine", place, d.file.WorkingDir)
	return nil
}

// checkNoWriters rejects the return to copies while a workload can write to a local path. Of a project's host paths, only
// those in place have a type.
func (d *deployment) checkNoWriters() error {
	for _, o := range watched.All[sdk.Object](d.before) {
		template := workload.Template(o)
		if template == nil || !d.owns(o) {
			continue
		}
		for _, l := range poddata.Of(&template.Spec) {
			isInPlace := slices.ContainsFunc(template.Spec.Volumes, func(v corev1.Volume) bool {
				return v.Name == l.Volume && v.HostPath != nil && v.HostPath.Type != nil && *v.HostPath.Type != ""
			})
			if isInPlace && l.Writable {
				return fmt.Errorf("service %s can write to %s, so a copy could be incomplete: first run `%s`",
					workload.ServiceLabel(o), d.shortPath(l.Path), d.downCommand())
			}
		}
	}
	return nil
}

// checkInPlace rejects mounts in place that would hide a PVC's data, add a second writer, or leave a pod without a node.
func (d *deployment) checkInPlace(ctx context.Context) error {
	if !d.mounts.options.InPlace {
		return nil
	}
	var errs []error
	var written []*fill
	var hidden []translate.Directory
	seen := map[string]bool{}
	for _, dir := range d.plan.Mounts.InPlace {
		if seen[dir.Path] {
			continue
		}
		seen[dir.Path] = true
		_, err := project.Stat(dir.Path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			errs = append(errs, err)
		}
		if dir.Written {
			written = append(written, &fill{path: dir.Path, name: d.shortPath(dir.Path)})
		}
		if dir.Written && hasData(claimIn(d.before, dir.Name)) {
			hidden = append(hidden, dir)
		}
	}
	errs = append(errs, d.hiddenData(hidden), d.checkNodeOfVolumes(ctx))
	if d.mounts.entersPlace {
		errs = append(errs, d.checkContainers(ctx, written, nil))
	}
	err := errors.Join(errs...)
	if err == nil && d.mounts.entersPlace && len(written) > 0 {
		d.Report.Warnf("the services now write to %s on node %s, which backups omit by default: see `muster backup host-path include`",
			strings.Trim(fmt.Sprint(written), "[]"), d.Node)
	}
	return err
}

// hiddenData returns the error for local paths whose services have their files in PVCs, or nil if there are none.
func (d *deployment) hiddenData(dirs []translate.Directory) error {
	if len(dirs) == 0 {
		return nil
	}
	commands := []string{d.downCommand()}
	for _, dir := range dirs {
		path := shell.Quote(dir.Path)
		exported := shell.Quote(dir.Path + ".exported")
		commands = append(commands, fmt.Sprintf("muster volume export %s %s -n %s", dir.Name, exported, d.Namespace))
		info, err := os.Stat(dir.Path)
		if err == nil {
			commands = append(commands, fmt.Sprintf("mv -T %s %s", path, shell.Quote(dir.Path+".old")))
		}
		if err == nil && !info.IsDir() {
			exported = shell.Quote(dir.Path + ".exported/" + info.Name())
		}
		commands = append(commands,
			fmt.Sprintf("mv -T %s %s", exported, path),
			fmt.Sprintf("kubectl delete pvc %s -n %s", dir.Name, d.Namespace))
	}
	return fmt.Errorf("mounting directories in place would hide the files that the services have written to PVCs\n"+
		"to bring those files to this machine with their owners, run as root:\n  %s\n"+
		"to use the local files instead, run only down and kubectl delete; a deleted PVC's data goes to the trash",
		strings.Join(commands, " &&\n  "))
}

func (d *deployment) checkNodeOfVolumes(ctx context.Context) error {
	for _, v := range d.volumes() {
		if v.Node == "" || !hasData(claimIn(d.before, v.Claim)) {
			continue
		}
		host := cmp.Or(d.nodeOfData(ctx, v), v.Node)
		if access.HostLabel(host) != access.HostLabel(v.Node) {
			return fmt.Errorf("volume %s is on node %s, but its services must run on node %s: run `muster volume move %[1]s -n %[4]s --to %[3]s`",
				v.Claim, host, v.Node, d.Namespace)
		}
	}
	return nil
}

// missingDirectories returns the missing paths that the selected services mount in place.
func (d *deployment) missingDirectories() (paths []string) {
	specs := d.selectedSpecs()
	for _, dir := range d.plan.Mounts.InPlace {
		_, err := os.Stat(dir.Path)
		if errors.Is(err, fs.ErrNotExist) && strings.Contains(specs, toJSON(dir.Path)) && !slices.Contains(paths, dir.Path) {
			paths = append(paths, dir.Path)
		}
	}
	return paths
}

// createDirectories does what Docker's daemon does for a missing path.
func (d *deployment) createDirectories() error {
	for _, path := range d.missingDirectories() {
		if err := os.MkdirAll(path, 0o755); err != nil {
			return fmt.Errorf("%w: create the directory as root", err)
		}
		d.Report.Progress(d.shortPath(path), "created an empty directory")
	}
	return nil
}
