//go:build cgo

package orlop

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"time"
)

// LogTo returns a value for ServerOptions.Log that passes each line to a logger, with its time, level, message and fields.
func LogTo(logger *slog.Logger) func(Level, string) {
	handler, ctx := logger.Handler(), context.Background()
	return func(level Level, line string) {
		if !handler.Enabled(ctx, slog.Level(level)) {
			return
		}
		record, err := parseRecord(slog.Level(level), line)
		if err != nil { // such as with --log-format=console
			record = slog.NewRecord(time.Now(), slog.Level(level), line, 0)
		}
		_ = handler.Handle(ctx, record) // a slog.Logger also ignores this error
	}
}

// parseRecord reads token by token, because a map would lose the order of the fields.
func parseRecord(level slog.Level, line string) (slog.Record, error) {
	record := slog.NewRecord(time.Now(), level, "", 0)
	if !strings.HasPrefix(line, "{") {
		return record, errors.New("the line is not a JSON object")
	}
	fields := json.NewDecoder(strings.NewReader(line))
	fields.UseNumber()
	_, err := fields.Token()
	for err == nil && fields.More() {
		var name json.Token
		var value any
		if name, err = fields.Token(); err == nil {
			err = fields.Decode(&value)
		}
		key, _ := name.(string)
		addField(&record, key, value)
	}
	return record, err
}

func addField(record *slog.Record, key string, value any) {
	text, _ := value.(string)
	switch key {
	case "level":
	case "msg":
		record.Message = text
	case "ts":
		if written, err := time.Parse("2006-01-02T15:04:05.999999Z0700", text); err == nil {
			record.Time = written
		}
	default:
		record.AddAttrs(slog.Attr{Key: key, Value: fieldValue(value)})
	}
}

// fieldValue keeps integers exact, which a float64 would not.
func fieldValue(value any) slog.Value {
	number, isNumber := value.(json.Number)
	if !isNumber {
		return slog.AnyValue(value)
	}
	if signed, err := number.Int64(); err == nil {
		return slog.Int64Value(signed)
	}
	if unsigned, err := strconv.ParseUint(string(number), 10, 64); err == nil {
		return slog.Uint64Value(unsigned)
	}
	fraction, _ := number.Float64()
	return slog.Float64Value(fraction)
}
