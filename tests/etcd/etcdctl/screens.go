package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"orlop/testlib"
)

var colours = regexp.MustCompile("\x1b\\[\\d*m")

// screens has terminals of two sizes: what does not fit is shown short, and whole by a pager, if there is one that wants it.
func screens(s *setup) error {
	lines := strings.Repeat("line\n", 100)
	values := map[string]string{"accents": strings.Repeat("e\u0301", 300), "han": strings.Repeat("漢字", 100), "lines": lines,
		"moves": "\u009b2J", "pictures": strings.Repeat("🚀", 200), "short": "漢字", "text": strings.Repeat("x", 300)}
	endpoint := fmt.Sprintf("--endpoints=127.0.0.1:%d", s.besides.clientPort)
	for key, value := range values {
		if said, err := testlib.Command(s.orlopctl, endpoint, "put", "wide/"+key, value).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, said)
		}
	}
	for _, columns := range []int{80, 200} {
		room := columns - 16
		want := strings.Join([]string{"wide/accents", strings.Repeat("e\u0301", room) + "… (900 B)", "wide/han", strings.Repeat("漢字", room/4) + "… (600 B)",
			"wide/lines", "line… (500 B)", "wide/moves", `"\u009b2J"`, "wide/pictures", strings.Repeat("🚀", room/2) + "… (800 B)",
			"wide/short", "漢字", "wide/text", strings.Repeat("x", room) + "… (300 B)", ""}, "\n")
		if shown, err := talkAt(s, columns, nil, nil, "get", "wide/", "--prefix"); err != nil || shown != want {
			return fmt.Errorf("of %d columns get shows %q and not %q, %v", columns, shown, want, err)
		}
		for _, line := range []string{"member list -w table", "endpoint status -w table", "get wide/text --history", "diff 1 8 wide/text", "ls wide", "du", "help", "get --help"} {
			shown, err := talkAt(s, columns, nil, nil, strings.Fields(line)...)
			if err != nil {
				return err
			}
			for _, l := range strings.Split(colours.ReplaceAllString(shown, ""), "\n") {
				if utf8.RuneCountInString(l) > columns {
					return fmt.Errorf("%s does not fit %d columns: %q", line, columns, l)
				}
			}
		}
	}
	for pager, want := range map[string]string{"cat": "wide/lines\n" + lines + "\n", "": "wide/lines\n" + lines + "\n", "not-there -x": "wide/lines\n" + lines + "\n",
		"head -n 2": "wide/lines\nline\n", "true": ""} {
		if shown, err := talk(s, []string{"PAGER=" + pager}, nil, "get", "wide/lines"); err != nil || shown != want {
			return fmt.Errorf("with the pager %q get shows %q, %v", pager, shown, err)
		}
	}
	foreign := []exchange{{"orlopctl> ", "put wide/漢字 é\n", nil}, {"OK\r\norlopctl> ", "get wide/漢字\n", nil},
		{"\nwide/漢字\r\né\r\norlopctl> ", "exit\n", nil}}
	if _, err := talk(s, []string{"LC_ALL=C"}, foreign); err != nil {
		return err
	}
	piped := testlib.Command(s.orlopctl, endpoint, "get", "wide/text")
	piped.Env = append(os.Environ(), "TERM=xterm", "PAGER=true")
	if out, err := piped.Output(); err != nil || string(out) != "wide/text\n"+values["text"]+"\n" {
		return fmt.Errorf("a pipe gets %q, %v", out, err)
	}
	if _, err := talk(s, nil, nil, "put", "wide/text", values["text"]+"end"); err != nil {
		return err
	}
	if shown, err := talk(s, []string{"NO_COLOR=1"}, nil, "diff", "8", "10", "wide/text"); err != nil || shown != "~ wide/text\n    .: …"+strings.Repeat("x", 20)+" -> …"+strings.Repeat("x", 20)+"end\n" {
		return fmt.Errorf("diff shows %q, %v", shown, err)
	}
	return nil
}
