package archive

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// ErrPartial means that an archive is well-formed, but has only some of the files that it describes.
var ErrPartial = errors.New("the archive has only a part of the files")

var errLaterVolume = fmt.Errorf("%w, because it continues a multi-volume archive: "+
	"extract all of its parts into a directory with `tar --multi-volume`, and import the directory", ErrPartial)

const incrementAdvice = "extract the full archive and then each increment into a directory, and import the directory"

// checkWhole rejects a header that shows that files are in another archive. content is the header's data. The first
// part of a multi-volume archive needs no check, because it lacks the end marker.
func checkWhole(h *tar.Header, content io.Reader) error {
	records := h.PAXRecords
	switch {
	case h.Typeflag == gnuContinuation, records["GNU.volume.filename"] != "", exceeds(records["SCHILY.volhdr.volno"], 1):
		return errLaterVolume
	case h.Typeflag == gnuVolumeLabel && labelsLaterVolume(h.Name), labelsLaterVolume(records["GNU.volume.label"]):
		return errLaterVolume
	case exceeds(records["SCHILY.volhdr.dumplevel"], 0):
		return fmt.Errorf("%w, because it is an incremental dump: %s", ErrPartial, incrementAdvice)
	case h.Typeflag == gnuIncrementalDir:
		return checkListing(h.Name, content)
	case records["GNU.dumpdir"] != "":
		return checkListing(h.Name, strings.NewReader(records["GNU.dumpdir"]))
	}
	return nil
}

// labelsLaterVolume recognizes the number that GNU tar appends to the label of each part.
func labelsLaterVolume(label string) bool {
	_, number, ok := strings.CutLast(label, " Volume ")
	return ok && exceeds(number, 1)
}

func exceeds(number string, limit int) bool {
	n, err := strconv.Atoi(number)
	return err == nil && n > limit
}

// checkListing reads a directory's listing from `tar --listed-incremental`. Each name ends with a zero byte, and follows
// a letter, which is N if the archive lacks the file. An archive of level 0 has listings too, and is complete.
func checkListing(dir string, listing io.Reader) error {
	items := bufio.NewReader(listing)
	for atStart := true; ; {
		item, err := items.ReadSlice(0)
		if atStart && len(item) > 0 && item[0] == 'N' {
			name := dir + strings.TrimSuffix(string(item[1:]), "\x00")
			return fmt.Errorf("%w, because it is incremental and lacks %.200q: %s", ErrPartial, name, incrementAdvice)
		}
		atStart = err == nil
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil && !errors.Is(err, bufio.ErrBufferFull):
			return err
		}
	}
}
