package data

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
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/text/shell"
)

// The values of --directories.
const (
	CopyDirectories    = "copy"
	InPlaceDirectories = "in-place"
)

// Place is where a project's relative paths are mounted in place. Directory is empty if they are copied.
type Place struct{ Node, Directory string }

// choosePlace decides whether the pods mount this machine's files, and updates the place.
func (p *Planner) choosePlace(chosenNode string) error {
	previous := p.place.Directory
	if previous == "" && p.Directories != InPlaceDirectories {
		return nil
	}
	if p.Local == nil {
		return fmt.Errorf("the services' files are in %s on node %s, which is mounted in place: run `muster compose up` there",
			previous, p.place.Node)
	}
	if p.Nodes == nil {
		return errors.New("mounting directories in place needs permission to list nodes, to verify that this machine is one")
	}
	machine := localnode.This()
	if previous != "" {
		if err := p.checkSamePlace(machine); err != nil {
			return err
		}
	}
	if p.Directories == CopyDirectories {
		p.place.Directory = ""
		return p.checkNoWriters()
	}
	node, err := machine.Find(p.Nodes, chosenNode)
	if err != nil {
		return fmt.Errorf("directories cannot be mounted in place: %w", err)
	}
	p.place.Node = node
	p.place.Directory = p.File.WorkingDir
	p.mounts.options.InPlace = true
	p.mounts.entersPlace = previous == ""
	return nil
}

// checkSamePlace rejects another checkout of a project that is mounted in place, because it lacks the services' files.
func (p *Planner) checkSamePlace(machine localnode.Machine) error {
	dir := p.place.Directory
	node := p.NodeNamed(p.place.Node)
	if node != nil && machine.Runs(node) && resolved(dir) == resolved(p.File.WorkingDir) {
		return nil
	}
	place := fmt.Sprintf("the services' files are in %s on node %s, which is mounted in place", dir, p.place.Node)
	if p.Directories == "" || len(p.Deployed(p.Before)) > 0 {
		return fmt.Errorf("%s: run the command there\nto use the files in this directory instead, run `%s`, "+
			"bring the services' files here, and add --directories in-place or --directories copy", place, p.DownCommand())
	}
	p.Report.Warnf("until now, %s: from now on, the services get the files in %s on this machine", place, p.File.WorkingDir)
	return nil
}

// checkNoWriters rejects the return to copies while a workload can write to a local path. Of a project's host paths, only
// those in place have a type.
func (p *Planner) checkNoWriters() error {
	for _, o := range p.Before.Objects() {
		template := workload.Template(o)
		if template == nil || !p.Owns(o) {
			continue
		}
		for _, l := range poddata.Of(&template.Spec) {
			isInPlace := slices.ContainsFunc(template.Spec.Volumes, func(v corev1.Volume) bool {
				return v.Name == l.Volume && v.HostPath != nil && v.HostPath.Type != nil && *v.HostPath.Type != ""
			})
			if isInPlace && l.Writable {
				return fmt.Errorf("service %s can write to %s, so a copy could be incomplete: first run `%s`",
					workload.ServiceLabel(o), p.shortPath(l.Path), p.DownCommand())
			}
		}
	}
	return nil
}

// CheckInPlace rejects mounts in place that would hide a PVC's data, add a second writer, or leave a pod without a node.
func (p *Planner) CheckInPlace(ctx context.Context) error {
	if !p.mounts.options.InPlace {
		return nil
	}
	var errs []error
	var written []*fill
	var hidden []translate.Directory
	seen := map[string]bool{}
	for _, dir := range p.Plan.Mounts.InPlace {
		if seen[dir.Path] {
			continue
		}
		seen[dir.Path] = true
		_, err := project.Stat(dir.Path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			errs = append(errs, err)
		}
		if dir.Written {
			written = append(written, &fill{path: dir.Path, name: p.shortPath(dir.Path)})
		}
		if dir.Written && update.HasData(update.ClaimIn(p.Before, dir.Claim)) {
			hidden = append(hidden, dir)
		}
	}
	errs = append(errs, p.hiddenData(hidden), p.checkNodeOfVolumes(ctx))
	if p.mounts.entersPlace {
		errs = append(errs, p.checkContainers(ctx, written, nil))
	}
	err := errors.Join(errs...)
	if err == nil && p.mounts.entersPlace && len(written) > 0 {
		p.Report.Warnf("the services now write to %s on node %s, and these directories get no standby",
			strings.Trim(fmt.Sprint(written), "[]"), p.place.Node)
	}
	return err
}

// hiddenData returns the error for local paths whose services have their files in PVCs, or nil if there are none.
func (p *Planner) hiddenData(dirs []translate.Directory) error {
	if len(dirs) == 0 {
		return nil
	}
	commands := []string{p.DownCommand()}
	for _, dir := range dirs {
		path := shell.Quote(dir.Path)
		exported := shell.Quote(dir.Path + ".exported")
		commands = append(commands, fmt.Sprintf("muster volume export %s %s -n %s", dir.Claim, exported, p.Namespace))
		info, err := os.Stat(dir.Path)
		if err == nil {
			commands = append(commands, fmt.Sprintf("mv -T %s %s", path, shell.Quote(dir.Path+".old")))
		}
		if err == nil && !info.IsDir() {
			exported = shell.Quote(dir.Path + ".exported/" + info.Name())
		}
		commands = append(commands,
			fmt.Sprintf("mv -T %s %s", exported, path),
			fmt.Sprintf("kubectl delete pvc %s -n %s", dir.Claim, p.Namespace))
	}
	return fmt.Errorf("mounting directories in place would hide the files that the services have written to PVCs\n"+
		"to bring those files to this machine with their owners, run as root:\n  %s\n"+
		"to use the local files instead, run only down and kubectl delete; a deleted PVC's data goes to the trash",
		strings.Join(commands, " &&\n  "))
}

func (p *Planner) checkNodeOfVolumes(ctx context.Context) error {
	for _, v := range p.Volumes() {
		if v.Node == "" || !update.HasData(update.ClaimIn(p.Before, v.Claim)) {
			continue
		}
		host := cmp.Or(p.NodeOfData(ctx, v), v.Node)
		if access.HostLabel(host) != access.HostLabel(v.Node) {
			return fmt.Errorf("volume %s is on node %s, but its services must run on node %s: run `muster volume move %[1]s -n %[4]s --to %[3]s`",
				v.Claim, host, v.Node, p.Namespace)
		}
	}
	return nil
}

// missingDirectories returns the missing paths that the selected services mount in place.
func (p *Planner) missingDirectories() (paths []string) {
	specs := p.SelectedSpecs()
	for _, dir := range p.Plan.Mounts.InPlace {
		_, err := os.Stat(dir.Path)
		if errors.Is(err, fs.ErrNotExist) && strings.Contains(specs, txn.JSON(dir.Path)) && !slices.Contains(paths, dir.Path) {
			paths = append(paths, dir.Path)
		}
	}
	return paths
}

// CreateDirectories does what Docker's daemon does for a missing path.
func (p *Planner) CreateDirectories() error {
	for _, path := range p.missingDirectories() {
		if err := os.MkdirAll(path, 0o755); err != nil {
			return fmt.Errorf("%w: create the directory as root", err)
		}
		p.Report.Progress(p.shortPath(path), "created an empty directory")
	}
	return nil
}
