package restore

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/shell"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

//go:embed remote.sh
var remoteFunctions string

// uploadPart limits the memory for the upload of a backup file, in bytes.
const uploadPart = 32 << 20

// call returns a script that calls a function of remote.sh for a machine. Its arguments are no process's arguments.
func call(m Machine, words ...string) string {
	return remoteFunctions + "server_dir=" + shell.Quote(m.ServerDir) + "\n" + shell.Join(words...)
}

// restoredFile returns the name of the backup that Seed has restored on a server, or "".
func restoredFile(ctx context.Context, m Machine) (string, error) {
	name, err := m.Session.Query(ctx, call(m, "print_restored_file"))
	return string(name), err
}

// forgetSource removes the server's copies of the S3 credentials and of uploaded backups.
func forgetSource(ctx context.Context, m Machine) error {
	if err := m.Session.Do(ctx, call(m, "forget_source")); err != nil {
		return fmt.Errorf("%s: remove the credentials of the backup: %w", m.Name, err)
	}
	return nil
}

// Seed creates the data directory of the first server, on which Muster is installed but not started.
func (r *Restore) Seed(ctx context.Context, m Machine) error {
	file, data, err := r.upload(ctx, m)
	if err != nil {
		return fmt.Errorf("upload the backup: %w", err)
	}
	keys := ""
	if len(r.Keys) > 0 {
		keys = string(backup.FormatKeys(r.contents.Cluster, r.Keys))
	}
	words := []string{"restore_server", keys, r.data.S3.Credentials, r.data.S3.CA, r.requirement(), file, "--volumes-from", data}
	r.say("%s: restoring %s", m.Name, r.name)
	err = m.Session.Run(ctx, call(m, append(words, r.flags(m)...)...), func(line string) { r.say("%s:   %s", m.Name, line) })
	if err != nil {
		return fmt.Errorf("restoring the backup failed, and no cluster was created:\n  %w", err)
	}
	return nil
}

// requirement tells restore_server what must have been restored.
func (r *Restore) requirement() string {
	isRegistry := func(v backup.Volume) bool { return v.Handle == backup.RegistryHandle }
	var required []string
	if len(r.missing) == 0 {
		required = append(required, "volumes")
	}
	if slices.ContainsFunc(r.contents.Volumes, isRegistry) && !slices.ContainsFunc(r.missing, isRegistry) {
		required = append(required, "images")
	}
	return strings.Join(required, ",")
}

// flags returns the flags of `muster backup restore-cluster` that are not secret.
func (r *Restore) flags(m Machine) []string {
	name := r.originalName()
	flags := []string{"--new-machines", "--name", m.Name, "--advertise-address", m.Address}
	if r.Rehearsal {
		name += "-rehearsal"
		flags = append(flags, "--rehearsal")
	}
	if r.data.S3.CredentialChain {
		flags = append(flags, "--backup-s3-credential-chain")
	}
	for _, pair := range [][2]string{
		{"cluster-name", cmp.Or(m.Settings["cluster-name"], name)},
		{"encryption-key-file", m.Settings["encryption-key-file"]},
		{"backup-s3-endpoint", r.data.S3.Endpoint},
		{"backup-s3-region", r.data.S3.Region},
		{"backup-s3-addressing", r.data.S3.Addressing},
	} {
		if pair[1] != "" {
			flags = append(flags, "--"+pair[0]+"="+pair[1])
		}
	}
	return flags
}

// upload copies what only this computer has to the server. It returns where the server finds the backup file and the
// volumes' data.
func (r *Restore) upload(ctx context.Context, m Machine) (file, data string, err error) {
	if storage.IsS3(r.place.Location) {
		return r.url(r.name), r.data.Location, nil
	}
	if err := r.uploadState(ctx, m); err != nil {
		return "", "", err
	}
	if err := r.uploadAccessRecords(ctx, m); err != nil {
		return "", "", err
	}
	file = "./backup/" + r.name
	if storage.IsS3(r.data.Location) {
		return file, r.data.Location, nil
	}
	present := slices.DeleteFunc(slices.Clone(r.contents.Volumes), func(v backup.Volume) bool { return slices.Contains(r.missing, v) })
	for _, v := range present {
		err := m.Session.Do(ctx, shell.Join("test", "-f", path.Join(r.data.Location, snapshotFile(v))))
		if ssh.HasFailed(err) {
			data = m.ServerDir + ".backup"
			return file, data, r.uploadVolumes(ctx, m, present, data)
		} else if err != nil {
			return "", "", err
		}
	}
	if len(present) == 0 {
		return file, m.ServerDir + ".backup", nil
	}
	return file, r.data.Location, nil // The server has mounted the same share.
}

// uploadState copies the backup file to the session's private directory, which is deleted when the session ends.
func (r *Restore) uploadState(ctx context.Context, m Machine) error {
	r.say("%s: uploading %s (%s)", m.Name, r.name, bytesize.Format(r.contents.Size))
	file, err := r.open(ctx, r.name)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := m.Session.Do(ctx, "rm -rf backup && mkdir backup"); err != nil {
		return err
	}
	for {
		part, err := io.ReadAll(io.LimitReader(file, uploadPart))
		if err != nil || len(part) == 0 {
			return err
		}
		if err := m.Session.Upload(ctx, "part", part); err != nil {
			return err
		}
		if err := m.Session.Do(ctx, "cat part >>"+shell.Quote("backup/"+r.name)+" && rm part"); err != nil {
			return err
		}
	}
}

// uploadAccessRecords puts the access records next to the uploaded backup, where the restore looks for them.
func (r *Restore) uploadAccessRecords(ctx context.Context, m Machine) error {
	files, err := backup.ReadAccessFiles(ctx, &storage.Directory{Dir: r.place.Location})
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := m.Session.Upload(ctx, "backup/"+file.Name, file.Content); err != nil {
			return err
		}
	}
	return nil
}

// uploadVolumes copies the encrypted repositories to a directory of the server, except for the files that are there.
func (r *Restore) uploadVolumes(ctx context.Context, m Machine, volumes []backup.Volume, dir string) error {
	tree, err := openTree(r.data)
	if err != nil {
		return err
	}
	defer tree.Close()
	for _, v := range volumes {
		r.say("%s: uploading the backup of %s (%s)", m.Name, v.Title(), bytesize.Format(v.Size))
		files, err := tree.List(ctx, v.Repository, true)
		if err != nil {
			return err
		}
		for _, file := range files {
			name := path.Join(v.Repository, file.Name)
			if err := copyFile(ctx, tree, name, m.Session, path.Join(dir, name)); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// copyFile does nothing if the target exists. The files of a repository never change, and appear only when complete.
func copyFile(ctx context.Context, tree storage.Tree, name string, session *ssh.Session, target string) error {
	err := session.Do(ctx, shell.Join("test", "-f", target)+" || { (umask 077 && "+shell.Join("mkdir", "-p", path.Dir(target))+"); false; }")
	if !ssh.HasFailed(err) {
		return err
	}
	content, err := tree.Load(ctx, name, 0, 0)
	if err != nil {
		return err
	}
	if err := session.Upload(ctx, target+".part", content); err != nil {
		return err
	}
	return session.Do(ctx, shell.Join("sync", target+".part")+" && "+shell.Join("mv", target+".part", target))
}
