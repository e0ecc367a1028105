package orlop

import (
	"log/slog"
	"strings"
	"testing"
)

func TestALoggerGetsFields(t *testing.T) {
	var out strings.Builder
	log := LogTo(slog.New(slog.NewTextHandler(&out, nil)).With("store", "a"))
	log(LevelDebug, `{"level":"debug","msg":"hidden"}`)
	log(LevelWarn, `{"level":"warn","ts":"2020-01-02T03:04:05.678000+0100","msg":"slow \"disk\"","id":18446744073709551615,`+
		`"count":-3,"took":0.5,"ok":true,"urls":["a","b"]}`)
	equal(t, out.String(), `time=2020-01-02T03:04:05.678+01:00 level=WARN msg="slow \"disk\"" store=a id=18446744073709551615 `+
		`count=-3 took=0.5 ok=true urls="[a b]"`+"\n")
	for _, line := range []string{"2020\tinfo\tconsole", `{"msg":`, ""} {
		out.Reset()
		log(LevelInfo, line)
		equal(t, strings.HasSuffix(out.String(), " store=a\n"), true)
	}
}

func TestAServerLogsToALogger(t *testing.T) {
	var out strings.Builder
	s := must(StartWith(ServerOptions{Temporary: true, Log: LogTo(slog.New(slog.NewTextHandler(&out, nil)))}))
	s.Close()
	if !strings.Contains(out.String(), `level=INFO msg="ready to serve client requests" caller=`) {
		t.Error(out.String())
	}
}
