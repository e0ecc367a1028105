package main

// `orlopctl get -w object` prints what k8s.io's own types give for the same bytes.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"orlop/testlib"
	"orlop/testlib/suite"
)

// dumpedPair is a line of `orlopctl dump`, without its lease.
type dumpedPair struct {
	Key    string `json:"key"`
	Text   string `json:"value,omitempty"`
	Binary []byte `json:"value_base64,omitempty"`
}

func (t *T) output(stdin []byte, program string, args ...string) []byte {
	var stderr bytes.Buffer
	cmd := testlib.Command(program, args...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.fail("%s %s: %v: %s", filepath.Base(program), args, err, stderr.String())
	}
	return out
}

func (t *T) orlopctl(d *datastore, stdin []byte, args ...string) []byte {
	return t.output(stdin, filepath.Join(filepath.Dir(options.server), "orlopctl"), append(d.clientFlags(), args...)...)
}

func (t *T) reference(version string, stdin []byte, args ...string) []byte {
	bin, err := build("objects", version)
	t.must(err)
	return t.output(stdin, filepath.Join(bin, "objects"), args...)
}

// parseLines keeps the digits of numbers.
func parseLines[V any](t *T, lines []byte) []V {
	var values []V
	decoder := json.NewDecoder(bytes.NewReader(lines))
	decoder.UseNumber()
	for decoder.More() {
		var value V
		t.must(decoder.Decode(&value))
		values = append(values, value)
	}
	return values
}

// firstDifference is "" if there is none.
func firstDifference(path string, got, want any) string {
	if reflect.DeepEqual(got, want) {
		return ""
	}
	switch w := want.(type) {
	case map[string]any:
		g, _ := got.(map[string]any)
		for _, name := range slices.Concat(slices.Sorted(maps.Keys(w)), slices.Sorted(maps.Keys(g))) {
			_, isThere := g[name]
			if _, isWanted := w[name]; isThere != isWanted {
				return fmt.Sprintf("%s.%s is there: %v, want %v", path, name, isThere, isWanted)
			}
			if difference := firstDifference(path+"."+name, g[name], w[name]); difference != "" {
				return difference
			}
		}
	case []any:
		g, _ := got.([]any)
		for i := range min(len(g), len(w)) {
			if difference := firstDifference(fmt.Sprintf("%s[%d]", path, i), g[i], w[i]); difference != "" {
				return difference
			}
		}
	}
	return fmt.Sprintf("%s is %#v, want %#v", path, got, want)
}

// compareObjects loads the pairs into a datastore of their own, where they hold still.
func (t *T) compareObjects(dir, version string, pairs []dumpedPair) {
	var dump bytes.Buffer
	slices.SortFunc(pairs, func(a, b dumpedPair) int { return strings.Compare(a.Key, b.Key) })
	for _, pair := range pairs {
		t.must(json.NewEncoder(&dump).Encode(pair))
	}
	t.must(os.MkdirAll(dir, 0o755))
	store := newDatastore(dir, nil, 1)
	defer store.kill()
	t.must(store.start())
	t.orlopctl(store, dump.Bytes(), "load")
	got := parseLines[object](t, t.orlopctl(store, nil, "get", "/", "--prefix", "-w", "object"))
	want := parseLines[object](t, t.reference(version, dump.Bytes(), "decode"))
	t.wantEqual("the number of objects", []int{len(got), len(want)}, []int{len(pairs), len(pairs)})

	var differences []string
	kinds := map[string]bool{}
	for i, pair := range pairs {
		kinds[want[i].text("apiVersion")+" "+want[i].text("kind")] = true
		if d := firstDifference(pair.Key+": ", map[string]any(got[i]), map[string]any(want[i])); d != "" {
			differences = append(differences, d)
		}
	}
	if len(differences) > 0 {
		t.fail("%d objects differ:\n%s", len(differences), strings.Join(differences[:min(len(differences), 40)], "\n"))
	}
	if len(kinds) < 10 {
		t.fail("only %d kinds were compared", len(kinds))
	}
	t.note = fmt.Sprintf("%d objects of %d kinds", len(pairs), len(kinds))
}

func testRandomObjects(version string) func(*T) {
	return func(t *T) {
		random := t.reference(version, nil, "random", fmt.Sprint(suite.Seed()>>1))
		t.compareObjects(t.own, version, parseLines[dumpedPair](t, random))
	}
}

// testStoredObjects compares all that the earlier tests of the group have left, unless it is encrypted.
func testStoredObjects(t *T) {
	pairs := parseLines[dumpedPair](t, t.orlopctl(t.store, nil, "dump", "/registry/"))
	t.compareObjects(t.file("objects"), t.version, slices.DeleteFunc(pairs, func(p dumpedPair) bool {
		return strings.HasPrefix(p.Text+string(p.Binary), "k8s:enc:")
	}))
}
