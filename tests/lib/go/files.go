package testlib

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Place is where a stored value lies on disk.
type Place struct {
	File   string
	Offset int64

	content  []byte
	fileSize int
}

// Locate finds content in the files under dir whose names end in suffix: one place per file, the largest file first.
// Of several occurrences it takes the first in the second half of the file, else the first. Finding none is an error.
func Locate(dir, suffix string, content []byte) ([]Place, error) {
	var places []Place
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !entry.IsDir() && strings.HasSuffix(path, suffix) {
			data, err = os.ReadFile(path)
		}
		for _, from := range []int{len(data) / 2, 0} {
			if at := bytes.Index(data[from:], content); at >= 0 {
				places = append(places, Place{path, int64(from + at), content, len(data)})
				break
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a running server has just removed it
			return nil
		}
		return err
	})
	if err == nil && len(places) == 0 {
		err = fmt.Errorf("no file *%s under %s holds %q", suffix, dir, content)
	}
	slices.SortStableFunc(places, func(a, b Place) int { return cmp.Compare(b.fileSize, a.fileSize) })
	return places, err
}

// Corrupt flips one bit of the value, as a failing disk does. It fails if the value is no longer there.
func (p Place) Corrupt() error { return p.replace(p.content, p.corrupted()) }

// Repair undoes Corrupt.
func (p Place) Repair() error { return p.replace(p.corrupted(), p.content) }

// IsCorrupt reports whether the flipped bit is still there. The server may have removed the file, or reused its name.
func (p Place) IsCorrupt() bool { return p.expect(p.corrupted()) == nil }

func (p Place) corrupted() []byte { return append([]byte{p.content[0] ^ 1}, p.content[1:]...) }

func (p Place) expect(content []byte) error {
	f, err := os.Open(p.File)
	if err != nil {
		return err
	}
	defer f.Close()
	found := make([]byte, len(content))
	if _, err := f.ReadAt(found, p.Offset); err != nil {
		return err
	}
	return Holds(bytes.Equal(found, content), "%v holds %q, not %q", p, found, content)
}

func (p Place) replace(before, after []byte) error {
	if err := p.expect(before); err != nil {
		return err
	}
	f, err := os.OpenFile(p.File, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt(after, p.Offset)
	return err
}

func (p Place) String() string { return fmt.Sprintf("byte %d of %s", p.Offset, p.File) }

// FillDisk appends to a file until its file system has no space left.
func FillDisk(file string) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	block := make([]byte, 1<<20)
	for size := len(block); size > 0; {
		if _, err := f.Write(block[:size]); errors.Is(err, syscall.ENOSPC) {
			size /= 2
		} else if err != nil {
			return err
		}
	}
	return nil
}
