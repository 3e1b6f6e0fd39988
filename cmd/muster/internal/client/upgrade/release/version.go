package release

import (
	"debug/buildinfo"
	"debug/elf"
	"errors"
	"regexp"
	"slices"
)

const (
	mainPackage = "github.com/musterhq/muster/cmd/muster"
	// maxStamp exceeds the length of any version.
	maxStamp = 128
	// maxData limits the initialized variables that are searched, at many times their current size.
	maxData = 64 << 20
)

var errNoVersion = errors.New("the binary does not state its version: run `muster upgrade VERSION --from FILE`")

// Version returns the version that `muster version` would print, without running the binary.
func (p *Program) Version() (string, error) {
	info, err := buildinfo.Read(p.file)
	if err != nil || info.Path != mainPackage {
		return "", errors.New("the file is not a Muster binary")
	}
	file, err := elf.NewFile(p.file)
	if err != nil {
		return "", err
	}
	stamps := linkerStrings(file)
	// A build of an untagged commit may have that commit as its version.
	for _, form := range []string{`^v\d+\.\d+[0-9A-Za-z.+~-]*$`, `^\d+\.\d+[0-9A-Za-z.+~-]*$`, `^[0-9a-f]{7,40}$`} {
		pattern := regexp.MustCompile(form)
		found := slices.DeleteFunc(slices.Clone(stamps), func(stamp string) bool { return !pattern.MatchString(stamp) })
		if len(found) > 1 {
			return "", errNoVersion
		}
		if len(found) == 1 {
			return found[0], nil
		}
	}
	if info.Main.Version == "" || info.Main.Version == "(devel)" {
		return "", errNoVersion
	}
	return info.Main.Version, nil // from `go install`
}

// linkerStrings returns the distinct strings that the linker's -X has set. A release has no symbols, and -trimpath
// omits the linker's flags from the build information. But the linker ends these strings with a zero byte, while it
// packs the literals of the source code without separators.
func linkerStrings(file *elf.File) []string {
	variables, constants := file.Section(".data"), file.Section(".rodata")
	if variables == nil || constants == nil || constants.ReaderAt == nil || variables.Size > maxData {
		return nil
	}
	words, err := variables.Data()
	if err != nil {
		return nil
	}
	var found []string
	for ; len(words) >= 16; words = words[8:] { // A string variable is a pointer and a length.
		offset, length := file.ByteOrder.Uint64(words)-constants.Addr, file.ByteOrder.Uint64(words[8:])
		if offset >= constants.Size || length == 0 || length > maxStamp {
			continue
		}
		text := make([]byte, length+1)
		if _, err := constants.ReadAt(text, int64(offset)); err == nil && text[length] == 0 {
			found = append(found, string(text[:length]))
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}
