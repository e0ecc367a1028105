package main

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"orlop/testlib/suite"
)

// The version of base/encoding/visible_table.inc.
const tableUnicode = "15.0.0"

// everyCodePoint compares `get -w fields` with Go's %q, which etcdctl uses.
func everyCodePoint(s *setup) error {
	const pointsPerValue = 1 << 16
	if unicode.Version != tableUnicode {
		return fmt.Errorf("%w: this Go has Unicode %s, and orlopctl %s", suite.ErrSkip, unicode.Version, tableUnicode)
	}
	var script strings.Builder
	var values []string
	for first := rune(0); first <= unicode.MaxRune; first += pointsPerValue {
		value := codePoints(first, first+pointsPerValue)
		values = append(values, value)
		fmt.Fprintf(&script, "put k <<\n%s\n.\nget k --write-out=fields\n", value)
	}
	steps, err := s.runScript(s.orlop, s.orlopctl, &s.besides, nil, script.String())
	if err != nil {
		return err
	}
	for i, value := range values {
		if !strings.Contains(steps[2*i+1].stdout, `"Value" : `+strconv.Quote(value+"\n")) {
			return fmt.Errorf("a code point of plane %d is not quoted as by Go", i)
		}
	}
	return nil
}

// codePoints is one line of a script, which the brackets keep from being trimmed.
func codePoints(first, end rune) string {
	var points []rune
	for point := first; point < end; point++ {
		if utf8.ValidRune(point) && point != '\n' {
			points = append(points, point)
		}
	}
	return "[" + string(points) + "]"
}
