package main

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// What two servers may say differently, and nothing else: raft term and index, sizes on disk, durations, lease ids
// the server made up, and what etcdctl itself prints differently on each run.
var setAside = []struct {
	pattern *regexp.Regexp
	instead string
}{
	{regexp.MustCompile(`"(raft_term|raftTerm|raftIndex|raftAppliedIndex|dbSize|dbSizeInUse)":\d+`), `"$1":N`},
	{regexp.MustCompile(`"(RaftTerm|RaftIndex|RaftAppliedIndex|DBSize|DBSizeInUse)" : \d+`), `"$1" : N`},
	{regexp.MustCompile(`(?m)^(\S+, [0-9a-f]+, [\d.]+, [\d.]+), \d+(?:\.\d+)? [kMG]?B, \d+(?:\.\d+)? [kMG]?B, -?\d+%, ` +
		`(\d+(?:\.\d+)? [kMG]?B), (\w+, \w+), \d+, \d+, \d+,`), `$1, SIZE, SIZE, SHARE, $2, $3, N, N, N,`},
	{regexp.MustCompile(`took( =)? [\d.]+[nµm]?s`), `took$1 TIME`},
	{regexp.MustCompile(`"took":"[\d.]+[nµm]?s"`), `"took":"TIME"`},
	{regexp.MustCompile(`"Took" : [\d.]+[nµm]?s`), `"Took" : TIME`},
	{regexp.MustCompile(`remaining\(\d+s\)`), `remaining(Ns)`},
	{regexp.MustCompile(`("granted-ttl":\d+,)"ttl":\d+`), `${1}"ttl":N`},
	{regexp.MustCompile(`"ttl":\d+,("granted-ttl":\d+)`), `"ttl":N,$1`},
	{regexp.MustCompile(`"TTL" : \d+(\n"GrantedTTL")`), `"TTL" : N$1`},
	{regexp.MustCompile(`"size":"[^"]+"`), `"size":"SIZE"`},
	{regexp.MustCompile(`"ts":"[^"]+"`), `"ts":"TIME"`},
	{regexp.MustCompile(`etcd-endpoints://0x[0-9a-f]+/`), `etcd-endpoints://POINTER/`},
	{regexp.MustCompile(`LocalAddr: '[^']+'`), `LocalAddr: 'ADDRESS'`},
	// Go's protobuf library writes one or two spaces between the fields of an alarm, chosen per build.
	{regexp.MustCompile(`(memberID:\S+)  alarm:`), `$1 alarm:`},
	// The keys of lock and elect end in the id of a lease that etcdctl grants itself.
	{regexp.MustCompile(`(mutex|office)/[0-9a-f]{12,16}`), `$1/LEASE`},
}

var setAsideColumns = map[string]bool{
	"DB SIZE": true, "IN USE": true, "PERCENTAGE NOT IN USE": true,
	"RAFT TERM": true, "RAFT INDEX": true, "RAFT APPLIED INDEX": true, "TOOK": true,
}

func (r *script) normalise(line, text string) string {
	if strings.Contains(line, "--write-out=protobuf") {
		if decoded, ok := decodeReply([]byte(strings.TrimSuffix(text, "\n"))); ok {
			text = decoded
		}
	}
	text = r.hideIDs(text)
	for _, rule := range setAside {
		text = rule.pattern.ReplaceAllString(text, rule.instead)
	}
	text = attachedKeys.ReplaceAllStringFunc(text, func(list string) string {
		words := regexp.MustCompile(`[\w=+/]+`).FindAllString(list, -1)
		slices.Sort(words)
		return strings.Join(words, " ")
	})
	return sortMembers(normaliseTable(onceEach(text)))
}

var (
	aMember       = regexp.MustCompile(`\{"ID":[^{}]*\}|(?m:^#M\d+(?:,|\|).*|^\d{12,20}\|.*|^[0-9a-f]{10,16}(?:,|\|).*)`)
	aMemberToJoin = regexp.MustCompile(`(?:\\"|[^",=])+=http[^",]+`)
)

// sortMembers puts members in the order of their text: they come by ids, of which a new member's is made up.
func sortMembers(text string) string {
	for _, pattern := range []*regexp.Regexp{aMember, aMemberToJoin} {
		all := pattern.FindAllString(text, -1)
		slices.Sort(all)
		text = pattern.ReplaceAllStringFunc(text, func(string) string {
			first := all[0]
			all = all[1:]
			return first
		})
	}
	return regexp.MustCompile(`Member +`).ReplaceAllString(text, "Member ") // ids have 16 places
}

// onceEach leaves one of several equal progress lines: how many come is a matter of when the watch is ended.
func onceEach(text string) string {
	var out strings.Builder
	previous := ""
	for line := range strings.Lines(text) {
		if line != previous || !strings.HasPrefix(line, "progress notify: ") {
			out.WriteString(line)
		}
		previous = line
	}
	return out.String()
}

// The keys of a lease come in no particular order.
var attachedKeys = regexp.MustCompile(`(?:attached keys\(|"keys":)\[[^\]]*\]`)

var anyRevision = regexp.MustCompile(`("revision":|"Revision" : )\d+`)

func setRevisionsAside(steps []step) {
	for i := range steps {
		steps[i].stdout = anyRevision.ReplaceAllString(steps[i].stdout, `${1}N`)
	}
}

// normaliseTable sets columns aside by their title, and drops the frame: its width depends on what was set aside.
func normaliseTable(text string) string {
	if !strings.Contains(text, "│") {
		return text
	}
	var out []string
	var titles []string
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(line, "│"):
			cells := strings.Split(strings.Trim(line, "│"), "│")
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
				if i < len(titles) && setAsideColumns[titles[i]] {
					cells[i] = "N"
				}
			}
			if titles == nil {
				titles = cells
			}
			out = append(out, strings.Join(cells, "|"))
		case strings.HasPrefix(line, "┌"), strings.HasPrefix(line, "├"), strings.HasPrefix(line, "└"):
		default:
			out = append(out, line)
		}
	}
	return strings.Join(out, "\n")
}

// ---- ids that a server made up: $L1 is the first lease of a script, $M1 the first member it added

var madeUp = []struct {
	command string
	pattern *regexp.Regexp
	base    int
	letter  byte
}{
	{"lease grant", regexp.MustCompile(`lease ([0-9a-f]+) granted with`), 16, 'L'},
	{"lease grant", regexp.MustCompile(`"ID":(\d+),"TTL"`), 10, 'L'},
	{"lease grant", regexp.MustCompile(`"ID" : (\d+)\n"TTL"`), 10, 'L'},
	{"member add", regexp.MustCompile(`Member +([0-9a-f]+) added`), 16, 'M'},
	{"member add", regexp.MustCompile(`"member":{"ID":(\d+)`), 10, 'M'},
}

func (r *script) learnID(line, stdout string) {
	for _, m := range madeUp {
		if !strings.HasPrefix(line, m.command) {
			continue
		}
		if found := m.pattern.FindStringSubmatch(stdout); found != nil {
			if id, err := strconv.ParseUint(found[1], m.base, 64); err == nil {
				r.ids[m.letter] = append(r.ids[m.letter], id)
			}
			return
		}
	}
}

func (r *script) expandIDs(line string) string {
	for letter, ids := range r.ids {
		for i, id := range ids {
			line = strings.ReplaceAll(line, fmt.Sprintf("$%c%d", letter, i+1), strconv.FormatUint(id, 16))
		}
	}
	return line
}

func (r *script) hideIDs(text string) string {
	for letter, ids := range r.ids {
		for i, id := range ids {
			name := fmt.Sprintf("#%c%d", letter, i+1)
			text = strings.ReplaceAll(text, fmt.Sprintf("%016x", id), name) // lease IDs are padded with zeros
			text = strings.ReplaceAll(text, strconv.FormatUint(id, 16), name)
			text = strings.ReplaceAll(text, strconv.FormatUint(id, 10), name)
		}
	}
	return text
}

// ---- protobuf

const headerRaftTerm = 4

// decodeReply writes a reply as text, one field a line, without the header's raft_term. Replies hold their header in
// field 1; those of the lease commands are a bare header.
func decodeReply(data []byte) (string, bool) {
	if len(data) == 0 {
		return "", false
	}
	if data[0]>>3 == 1 && data[0]&7 == 2 {
		return decodeFields(data, true, "")
	}
	return decodeFields(data, false, "")
}

func decodeFields(data []byte, headerInFirst bool, indent string) (string, bool) {
	var out strings.Builder
	for len(data) > 0 {
		tag, n := binary.Uvarint(data)
		if n <= 0 {
			return "", false
		}
		data = data[n:]
		number := tag >> 3
		value, n := binary.Uvarint(data)
		if n <= 0 || tag&7 != 0 && tag&7 != 2 {
			return "", false
		}
		data = data[n:]
		if tag&7 == 0 {
			if !headerInFirst && number == headerRaftTerm {
				continue
			}
			fmt.Fprintf(&out, "%s%d: %d\n", indent, number, value)
			continue
		}
		if value > uint64(len(data)) {
			return "", false
		}
		content := data[:value]
		data = data[value:]
		if headerInFirst && number == 1 {
			header, ok := decodeFields(content, false, "  ")
			if !ok {
				return "", false
			}
			fmt.Fprintf(&out, "%s1:\n%s", indent, header)
			continue
		}
		fmt.Fprintf(&out, "%s%d: %q\n", indent, number, content)
	}
	return out.String(), true
}
