package translate

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
)

var (
	// fileName matches the names that have an extension, except directories such as conf.d and v1.2.
	fileName = pattern(`([^/\\.]\.([a-zA-Z]\w+|[a-ce-zA-Z])|[/\\]\.env|[/\\]Caddyfile)$`)
	// stateFile matches the files that a service writes, rather than reads.
	stateFile = pattern(`(\.(db|sqlite3?|log)|acme\.json)$`)
)

// mountLocal mounts the client's files. Read-only paths go into a Secret or an image, a small writable file is seeded from
// a Secret, and the other files go into a PVC.
func (c *container) mountLocal(m mount) {
	c.addSource(m.Target, m.Source)
	short := c.project.Local[m.Source]
	info, err := c.project.Stat(m.Source)
	missing := errors.Is(err, fs.ErrNotExist)
	isFile := err == nil && !info.IsDir()
	root := c.writtenRoot(m.Source)
	forbidsCreation := m.Bind != nil && !bool(m.Bind.CreateHostPath)
	looksLikeFile := fileName().MatchString(m.Source) && path.Ext(m.Target) != ""
	mustExist := forbidsCreation || looksLikeFile || path.Base(short) == "Caddyfile"
	switch {
	case !filepath.IsAbs(m.Source):
		c.reject(m.at, "%s is a Windows path; use a relative path", short)
	case project.IsRejection(err):
		c.reject(m.at, "%v", err)
	case missing && mustExist:
		c.reject(m.at, "%s does not exist; %s", short, c.advice("create the file, or a directory", "commit the file", "add the file"))
	case c.options.Mounts.InPlace && (root != "" || c.fitsOnlyNode()):
		c.mountInPlace(m, root)
	case err != nil && !missing && (root == "" || fileName().MatchString(m.Source)): // Only a directory's mount is known without reading.
		c.reject(m.at, "cannot read %s: %v; make it readable, or mount an absolute path of a node", short, err)
	case root != "" && (!isFile || stateFile().MatchString(m.Source)):
		c.mountWritten(m, root)
	case missing:
		c.warn(m.at, "%s does not exist, so %s is empty; %s", short, m.Target,
			c.advice("create the directory, and run up again", "commit its files", "add its files"))
		c.warnOfHiddenWrites(m)
		c.mountFiles(m, nil)
	default:
		c.mountUnwritten(m, root)
	}
}

// mountUnwritten mounts a read-only directory, or a file that is not known to have a service's state.
func (c *container) mountUnwritten(m mount, root string) {
	short := c.project.Local[m.Source]
	c.warnOfHiddenWrites(m)
	files, err := c.readTree(m.at, m.Source)
	c.source().Directory = c.imageDirectory(m)
	if len(files) == 1 && files[0].Path == "" {
		c.warnOfSeparateCopy(m)
	}
	switch {
	case errors.Is(err, project.ErrTooLarge) && root != "":
		c.mountWritten(m, root)
	case errors.Is(err, project.ErrTooLarge):
		c.mountLarge(m)
	case isRejection(err):
		c.reject(m.at, "%v", err)
	case err != nil:
		c.reject(m.at, "cannot read %s: %v; make it readable, or mount an absolute path of a node", short, err)
	case !m.ReadOnly && len(files) == 1:
		c.mountSeeded(m, files[0])
	default:
		if !m.ReadOnly {
			c.warn(m.at, "%s is mounted read-only; add :ro, or mount its directory if the service writes to the file", short)
		}
		c.mountFiles(m, files)
	}
}

// readTree reads the files of a mount, and warns of the recovery keys that it omits.
func (c *container) readTree(at project.Path, root string) ([]project.File, error) {
	files, keys, err := c.project.ReadMounted(root)
	if err != nil {
		return files, err
	}
	for _, key := range keys {
		c.warn(at, "%s", recoverykey.Omitted(key))
	}
	return files, nil
}

// isRejection reports whether an error of readTree includes its remedy.
func isRejection(err error) bool {
	_, isKey := errors.AsType[*recoverykey.Error](err)
	return isKey || project.IsRejection(err)
}

// writtenRoot returns the outermost path that has source and that a service writes to, or "". Nested mounts share it.
func (t *translator) writtenRoot(source string) string {
	for _, root := range t.written {
		if source == root || strings.HasPrefix(source, root+string(filepath.Separator)) {
			return root
		}
	}
	return ""
}

// mountWritten mounts a path below root, which a service can write to, and says where the files go.
func (c *container) mountWritten(m mount, root string) {
	isFirst := c.claims[c.directory(root).Claim] == nil
	claim := c.mountCopy(m, root)
	state := "is a copy, which gets your edits " + c.advice("with up, restart and start", "with each commit", "with each deployment")
	if claim.Upload == "" {
		state = "does not exist, and is not created"
	}
	isExpected := claim.Upload == "" && c.project.InRepository() // Data directories are neither committed nor pasted.
	if isFirst && !isExpected {
		c.warn(m.at, "%s %s; the service's files go to a PVC: get them with `muster volume export %s DIRECTORY -n %s`",
			c.project.Local[root], state, claim.Claim, c.options.Namespace)
	}
}

// mountCopy mounts a path from the PVC that gets a copy of root.
func (c *container) mountCopy(m mount, root string) *claim {
	dir := c.directory(root)
	c.notePrefix(ClaimKind, dir.Name, dir.Claim)
	volume := Volume{Claim: dir.Claim}
	subPath := filepath.ToSlash(strings.TrimPrefix(m.Source, root))
	info, err := c.project.Stat(root)
	missing := errors.Is(err, fs.ErrNotExist)
	if !missing { // `up` reports a path that it cannot read, because it knows whether the PVC needs the files.
		volume.Upload = root
	}
	if err == nil && !info.IsDir() {
		subPath = info.Name()
	}
	claim := c.mountClaim(m, volume, m.Extensions, m.at, subPath)
	claim.object.Annotations[AnnotationMount] = MountBind
	return claim
}

// mountFiles mounts a file or a directory from a Secret, which allowNestedMounts adds.
func (c *container) mountFiles(m mount, files []project.File) {
	m.ReadOnly = true
	c.source().IsRead = true
	c.source().Files = files
	if len(files) == 0 {
		c.attach(m, corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, "")
		return
	}
	size := 0
	for _, file := range files {
		size += len(file.Content)
		c.setOwner(m.Target, file.Owner)
	}
	c.checkSize(m.at, size)
	c.attach(m, corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{}}, Content)
}

// allowNestedMounts completes the Secret volumes, whose paths depend on the container's other mounts.
func (c *container) allowNestedMounts() {
	for i, m := range c.VolumeMounts {
		position := slices.IndexFunc(c.pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })
		volume := c.pod.Spec.Volumes[position].Secret
		if volume == nil || volume.SecretName != "" {
			continue
		}
		for _, source := range c.plan.Mounts.Sources {
			if source.Container != c.Name || source.Target != m.MountPath || source.Secret != nil {
				continue
			}
			if SubPathIn(&c.Container, m.MountPath) == "" || c.hasTmpfsIn(m.MountPath) {
				c.VolumeMounts[i].SubPath = ""
			}
			*volume = c.addFiles(source, c.VolumeMounts[i].SubPath)
		}
	}
}

// addFiles adds the Secret of a source, and returns its volume.
func (c *container) addFiles(source *Source, subPath string) corev1.SecretVolumeSource {
	data, index := Pack(source.Files, subPath)
	source.Secret = c.newSecret(c.pod, c.Name+"-"+path.Base(source.Target), data)
	return c.addIndexed(source, index)
}

func isBelow(inner, outer string) bool { return strings.HasPrefix(inner, outer+"/") }

// setOwner sets the owner of a mount's files, unless it is root.
func (c *container) setOwner(target, owner string) {
	if owner == "" || owner == "0:0" {
		return
	}
	if c.docker.FileOwners == nil {
		c.docker.FileOwners = map[string]string{}
	}
	c.docker.FileOwners[target] = owner
}

const secretsDir = "/run/secrets"

func objectTarget(dir string, ref types.FileReferenceConfig) string {
	target := cmp.Or(ref.Target, ref.Source)
	if path.IsAbs(target) {
		return target
	}
	return path.Join(dir, target)
}

// mountObject mounts a secret or a config. dir is the base of a relative target.
func (c *container) mountObject(key, dir string, ref types.FileReferenceConfig, object types.FileObjectConfig) {
	m := c.mountAt(objectTarget(dir, ref), true, key, ref.Source)
	declared := project.Path{key, ref.Source}
	c.addSource(m.Target, object.File)
	if object.File != "" {
		files, err := c.readTree(m.at, object.File)
		if isRejection(err) {
			c.reject(declared.At("file"), "%v", err)
		} else if err != nil {
			c.reject(declared.At("file"), "cannot read the file: %v; %s", err,
				c.advice("create it, or correct the path", "commit it, or use environment with a variable of `muster git add --env-file`",
					"add the file, or use environment with a variable"))
		}
		if ref.Mode != nil || ref.UID != "" || ref.GID != "" {
			c.warn(m.at, "uid, gid and mode have no effect on a file, as in Docker Compose; change the file's permissions")
		}
		c.mountFiles(m, files)
		c.source().IsRead = err == nil
		return
	}
	file := project.File{
		Content: []byte(object.Content),
		Mode:    fs.FileMode(ptr.Deref(ref.Mode, 0o444)).Perm(),
		Owner:   cmp.Or(ref.UID, "0") + ":" + cmp.Or(ref.GID, "0"),
	}
	if slices.ContainsFunc([]string{ref.UID, ref.GID}, func(id string) bool { return strings.Trim(id, "0123456789") != "" }) {
		c.reject(m.at, "uid and gid must be numbers; look them up in the image's /etc/passwd")
		file.Owner = ""
	}
	if recoverykey.In(file.Content) {
		c.reject(declared, "the content has a cluster's recovery key, which opens every backup; remove it")
	}
	_, isSet := c.project.Environment[object.Environment]
	if object.Environment != "" && !isSet && object.Content == "" {
		c.reject(declared.At("environment"), "the variable %s is not set; set it %s", object.Environment, c.project.VariableOrigins())
	}
	if !object.External {
		c.mountFiles(m, []project.File{file})
		return
	}
	name := Name(object.Name)
	c.warn(declared,
		"the Secret %s must exist: kubectl create secret generic %[1]s -n %s --from-file=%s=FILE", name, c.options.Namespace, Content)
	items := []corev1.KeyToPath{{Key: Content, Path: Content, Mode: new(int32(file.Mode))}}
	c.attach(m, corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name, Items: items}}, Content)
	c.setOwner(m.Target, file.Owner)
}
