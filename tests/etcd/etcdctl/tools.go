package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
)

// What orlopctl may say differently from etcdctl: its name, the log lines that only etcdctl prints, how a command is used,
// and how Go's library words a number that is none. Ports and ids are of the place a server ran at.
var ofOneTool = []struct {
	pattern *regexp.Regexp
	instead string
}{
	{regexp.MustCompile(`(?m)^\{"level":.*\n`), ""},
	{regexp.MustCompile(`(?s)^.*\nUsage:\n.*"etcdctl options".*|^.*orlopctl options\n`), "what --help says\n"},
	{regexp.MustCompile(`(?s)\nUsage:\n.*|\nRun '\w+ctl.*`), "\n"},
	{regexp.MustCompile(`strconv\.Parse\w+: parsing ("[^"]*"): invalid syntax`), "$1 is not a number"},
	{regexp.MustCompile(`(invalid argument .* flag: ).*`), "$1"},
	{regexp.MustCompile(`rpc error: code = \w+ desc = `), ""},
	{regexp.MustCompile(`(?m)^stty: .*\n`), ""},
	{regexp.MustCompile(`No such file`), "no such file"},
	{regexp.MustCompile(`(unknown consistency flag).*`), "$1"},        // etcdctl names the wrong one
	{regexp.MustCompile(`(?m)^(Error: .*) -- .*$`), "$1"},             // advice
	{regexp.MustCompile(`etcdctl`), "orlopctl"},
}

// IDs are padded to 16 places with spaces or zeros, and each tool has a cluster of its own.
var padding = regexp.MustCompile(` +0*((?:MEMBER|CLUSTER)-ID)`)

func (s *setup) ofAnyTool(steps []step, at place) []step {
	names := strings.NewReplacer(
		fmt.Sprint(at.clientPort), "CLIENT", fmt.Sprint(at.peerPort), "PEER",
		fmt.Sprint(at.cluster), "CLUSTER-ID", strconv.FormatUint(at.cluster, 16), "CLUSTER-ID",
		fmt.Sprint(at.member), "MEMBER-ID", strconv.FormatUint(at.member, 16), "MEMBER-ID",
		quoted(binary.AppendUvarint(nil, at.member)), "MEMBER-ID",
	)
	out := make([]step, len(steps))
	for i, one := range steps {
		for _, rule := range ofOneTool {
			one.stdout = rule.pattern.ReplaceAllString(one.stdout, rule.instead)
			one.stderr = rule.pattern.ReplaceAllString(one.stderr, rule.instead)
		}
		one.stdout, one.stderr = padding.ReplaceAllString(names.Replace(one.stdout), " $1"), names.Replace(one.stderr)
		out[i] = one
	}
	return out
}

// quoted is how decodeReply shows these bytes.
func quoted(b []byte) string { return strings.Trim(fmt.Sprintf("%q", b), `"`) }

// learnIDs asks the server that runs there.
func (p *place) learnIDs() error {
	answer, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/members", p.peerPort))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	var members []struct {
		ID uint64 `json:"id"`
	}
	if err := json.NewDecoder(answer.Body).Decode(&members); err != nil || len(members) != 1 {
		return fmt.Errorf("/members: %w", err)
	}
	p.member = members[0].ID
	p.cluster, err = strconv.ParseUint(answer.Header.Get("X-Etcd-Cluster-ID"), 16, 64)
	return err
}
