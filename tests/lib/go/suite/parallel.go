package suite

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// RunInChildren starts this program again for each batch of test names, with these flags, up to limit at a time.
// Each process has its own ports and directories. It gives the exit status.
func RunInChildren(part string, flags []string, batches [][]string, limit int) int {
	report, ended, running := Report{Part: part}, make(chan struct{}), 0
	var held slots
	for len(batches)+running > 0 {
		for allowed := held.allow(min(limit, len(batches)+running)); running < allowed; running++ {
			go func(names []string) {
				report.runChild(flags, names)
				ended <- struct{}{}
			}(batches[0])
			batches = batches[1:]
		}
		select {
		case <-ended:
			running--
		case <-time.After(time.Second): // another part may have returned a slot
		}
	}
	return report.Finish()
}

// runChild prints the output of one process in one piece, and adds its counts.
func (r *Report) runChild(flags, names []string) {
	began, cmd := time.Now(), exec.Command("/proc/self/exe", flags...)
	cmd.Args = append(cmd.Args, names...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	bytes, err := cmd.CombinedOutput()
	output := string(bytes)
	lastLine := strings.LastIndex(strings.TrimSuffix(output, "\n"), "\n") + 1
	var passed, failed int
	if _, missing := fmt.Sscanf(output[lastLine:], summary, &passed, &failed); missing != nil {
		r.Result(strings.Join(names, " "), began, fmt.Errorf("the process ended without a summary: %v\n%s", err, output))
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Print(output[:lastLine])
	r.passed, r.failed = r.passed+passed, r.failed+failed
}

// slots are those of testlib/slots.py.
type slots []*os.File

// allow takes or returns slots, without waiting. The part may run the returned number of tests until it asks again.
func (s *slots) allow(wanted int) int {
	dir := os.Getenv("TEST_SLOTS")
	if dir == "" {
		return wanted
	}
	for len(*s) >= wanted {
		(*s)[0].Close()
		*s = (*s)[1:]
	}
	entries, _ := os.ReadDir(dir)
	for i := 0; i < len(entries) && len(*s)+1 < wanted; i++ {
		file, err := os.Open(filepath.Join(dir, entries[i].Name()))
		if err == nil && syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			*s = append(*s, file)
		} else {
			file.Close()
		}
	}
	return len(*s) + 1
}
