// The transport: HTTP/2 and gRPC framing as bytes (docs/etcd/errors.md 3, docs/etcd/http-and-ops.md 3).
package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	pathRange  = "/etcdserverpb.KV/Range"
	pathPut    = "/etcdserverpb.KV/Put"
	pathStream = "/etcdserverpb.KV/RangeStream"
	pathWatch  = "/etcdserverpb.Watch/Watch"
	pathKeep   = "/etcdserverpb.Lease/LeaseKeepAlive"
	pathHealth = "/grpc.health.v1.Health/Check"
	pathHWatch = "/grpc.health.v1.Health/Watch"
)

// send opens a stream, sends the body and half-closes, and records what comes back.
func (s *side) send(label string, fields [][2]string, body []byte) {
	s.note(label, s.sent(fields, body, callWait))
}

func (s *side) sent(fields [][2]string, body []byte, wait time.Duration) string {
	c := s.h2()
	defer c.close()
	id := c.open(false, fields)
	c.data(id, true, body)
	out := c.outcome(id, wait)
	// Whether an immediate error overtakes our half-close, and so is followed by a reset, is a race.
	for _, code := range []string{"NO_ERROR", "STREAM_CLOSED"} {
		out = strings.Replace(out, "ended, then RST_STREAM "+code, "ended", 1)
	}
	return out
}

func rangeMsg() []byte { return frameMsg(0, encode(&pb.RangeRequest{Key: kb("k")})) }

func zip(b []byte) []byte {
	var w bytes.Buffer
	z := gzip.NewWriter(&w)
	z.Write(b)
	z.Close()
	return w.Bytes()
}

func init() {
	add("wire-ordinary-call", func(s *side) {
		s.quiet(func() { s.put("k", "v") })
		s.send("range", grpcFields(pathRange), rangeMsg())
		s.send("empty path segments", grpcFields("/etcdserverpb.KV//Range"), rangeMsg())
		s.send("an error of the handler", grpcFields(pathRange), frameMsg(0, nil))
		for _, p := range []string{"etcdserverpb.KV/Range", "Range", "/Range", "", "/", "*", "/a/b/c/d", "/etcdserverpb.KV/Range?x=1", "/etcdserverpb.KV/%52ange"} {
			s.send("path "+p, grpcFields(p), rangeMsg())
		}
	})
	add("wire-content-type", func(s *side) {
		for _, ct := range []string{
			"-", "", "application/grpc", "application/grpc+proto", "application/grpc+json", "application/grpc;proto", "application/grpc; charset=utf-8", "application/grpc-web",
			"application/grpcx", "application/json", "Application/GRPC", "text/plain", "application/grpc+", "application/gRPC+proto",
		} {
			s.send("content-type "+ct, grpcFields(pathRange, "content-type", ct), rangeMsg())
		}
	})
	add("wire-method", func(s *side) {
		for _, m := range []string{"GET", "PUT", "HEAD", "OPTIONS", "post", "DELETE"} {
			s.send("method "+m, grpcFields(pathRange, ":method", m), rangeMsg())
			s.send("method and content-type "+m, grpcFields(pathRange, ":method", m, "content-type", "text/html"), rangeMsg())
		}
	})
	add("wire-request-headers", func(s *side) {
		for _, h := range [][]string{
			{"te", "-"}, {"te", "gzip"}, {":authority", "-"}, {":authority", "any#thing?"}, {":scheme", "https"}, {":scheme", "-"}, {"user-agent", "x"}, {"x-custom", ""}, {"x-bin", "AAEC"}, {"x-bin", "AAE="}, {"x-bin", "AAE"},
			{"x-bin", "!!"}, {"x-bin", ""}, {"token-bin", "%"}, {"connection", "keep-alive"}, {"Upper-Case", "x"}, {"host", "other"}, {"grpc-accept-encoding", "gzip"}, {"grpc-encoding", "identity"},
			{"grpc-encoding", "gzip"}, {"grpc-encoding", ""}, {"grpc-encoding", "zstd"}, {"grpc-encoding", "snappy"}, {"grpc-encoding", "GZIP"}, {"client-api-version", "\xff\xfe"}, {"hasleader", "true"}, {"cookie", "a=b"},
		} {
			s.send(fmt.Sprintf("header %q", h), grpcFields(pathRange, h...), rangeMsg())
		}
		s.send("host alone", grpcFields(pathRange, ":authority", "-", "host", "other"), rangeMsg())
		s.send("empty authority", grpcFields(pathRange, ":authority", ""), rangeMsg())
		s.send("no authority and GET", grpcFields(pathRange, ":authority", "-", ":method", "GET"), rangeMsg())
		s.send("no authority and bad -bin", grpcFields(pathRange, ":authority", "-", "x-bin", "!!"), rangeMsg())
		s.send("bad -bin and bad timeout", grpcFields(pathRange, "x-bin", "!!", "grpc-timeout", "x"), rangeMsg())
		s.send("bad -bin and unknown path", grpcFields("/no/where", "x-bin", "!!"), rangeMsg())
		s.send("bad -bin and content-type", grpcFields(pathRange, "x-bin", "!!", "content-type", "text/plain"), rangeMsg())
	})
	add("wire-timeout-header", func(s *side) {
		for _, t := range []string{"60S", "1H", "99999999n", "60000m", "1M", "00000060S", "99999999H",
			"", "S", "5", "5x", "x5", "-5S", "+5S", "5 S", "123456789S", "1234567890m", "5s", "0x5S", "1.5S"} {
			out := s.sent(grpcFields(pathRange, "grpc-timeout", t), rangeMsg(), callWait)
			for tries := 0; t == "99999999n" && !contains(out, `grpc-status: "0"`) && tries < 50; tries++ { // a tenth of a second, at most
				out = s.sent(grpcFields(pathRange, "grpc-timeout", t), rangeMsg(), callWait)
			}
			s.note("grpc-timeout "+t, out)
		}
	})
	add("wire-timeout-expires", func(s *side) {
		for _, t := range []string{"0S", "0n", "1n"} {
			s.send("unary, grpc-timeout "+t, grpcFields(pathRange, "grpc-timeout", t), rangeMsg())
		}
		for _, p := range []string{pathWatch, pathKeep, pathHWatch} {
			c := s.h2()
			began := time.Now()
			id := c.open(false, grpcFields(p, "grpc-timeout", "300m"))
			if p == pathHWatch {
				c.data(id, true, frameMsg(0, nil))
			}
			s.note("stream of 300 ms "+p, c.expiry(id, callWait))
			s.notef("not before its time", "%v", time.Since(began) > 250*time.Millisecond)
			c.close()
		}
		// A unary call whose message never comes.
		c := s.h2()
		defer c.close()
		id := c.open(false, grpcFields(pathRange, "grpc-timeout", "300m"))
		s.note("no message", c.expiry(id, callWait))
	})
	add("wire-message-framing", func(s *side) {
		m := rangeMsg()
		for _, x := range []struct {
			label string
			body  []byte
		}{
			{"no message", nil}, {"a byte", m[:1]}, {"prefix only", m[:5]}, {"prefix of an empty message", frameMsg(0, nil)}, {"message cut", m[:len(m)-1]}, {"two messages", append(append([]byte{}, m...), m...)},
			{"a message and a half", append(append([]byte{}, m...), m[:6]...)}, {"a byte too much", append(append([]byte{}, m...), 0)},
			{"flag 1 without encoding", frameMsg(1, m[5:])}, {"flag 2", frameMsg(2, m[5:])}, {"flag 255", frameMsg(255, nil)},
		} {
			for _, p := range []string{pathRange, pathStream, pathWatch, pathKeep, pathHWatch} {
				if p == pathHWatch && (x.label == "prefix of an empty message" || contains(x.label, "a byte too") || contains(x.label, "two mess") || contains(x.label, "and a half")) {
					continue // a health watch that is accepted never ends
				}
				if p == pathWatch && (contains(x.label, "no message") || contains(x.label, "prefix of an empty") || contains(x.label, "a byte too") || contains(x.label, "two mess") || contains(x.label, "and a half")) {
					continue // nor does a watch
				}
				wait := callWait
				if p == pathWatch && x.label == "a byte" { // it stays open
					wait = silence
				}
				s.note(p+" "+x.label, s.sent(grpcFields(p), x.body, wait))
			}
		}
	})
	add("wire-undecodable-protobuf", func(s *side) {
		for _, x := range []struct {
			label string
			body  []byte
		}{
			{"cut field", []byte{0x0a, 0x05, 'a'}}, {"wire type 7", []byte{0x0f}}, {"wire type 6", []byte{0x0e, 1}}, {"field number 0", []byte{0x02, 0x00}}, {"endless varint", bytes.Repeat([]byte{0xff}, 12)},
			{"end group", []byte{0x0c}}, {"length beyond the end", []byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f}}, {"known field, other wire type", []byte{0x0d, 1, 2, 3, 4}}, {"unknown fields", []byte{0x0a, 1, 'k', 0xfa, 0x3f, 2, 'x', 'y', 0x98, 0x06, 0x01}},
			{"unknown group", []byte{0x0a, 1, 'k', 0xa3, 0x06, 0xa4, 0x06}}, {"varint too long for its field", []byte{0x0a, 1, 'k', 0x18, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01}}, {"key given twice", []byte{0x0a, 1, 'a', 0x0a, 1, 'k'}},
			{"unpacked where singular", []byte{0x0a, 1, 'k', 0x28, 0x01, 0x28, 0x00}},
		} {
			s.send("unary "+x.label, grpcFields(pathRange), frameMsg(0, x.body))
			s.send("server stream "+x.label, grpcFields(pathStream), frameMsg(0, x.body))
			s.send("keep-alive "+x.label, grpcFields(pathKeep), frameMsg(0, x.body))
		}
		s.send("a number of more than 64 bits", grpcFields(pathPut), frameMsg(0, []byte("\x0a\x01k\x78\xff\xff\xff\xff\xff\xff\xff\xff\xff\x7f")))
		s.send("the end of another group", grpcFields(pathPut), frameMsg(0, []byte("\x0a\x01k\x7b\x74")))
		s.send("not UTF-8, and given again", grpcFields(pathHealth), frameMsg(0, []byte("\x0a\x01\xff\x0a\x00")))
		s.send("string that is not UTF-8", grpcFields(pathHealth), frameMsg(0, []byte{0x0a, 2, 0xff, 0xfe}))
		s.send("bytes that are not UTF-8", grpcFields(pathRange), frameMsg(0, []byte{0x0a, 2, 0xff, 0xfe}))
		s.send("packed and unpacked filters", grpcFields(pathPut), frameMsg(0, []byte{0x0a, 1, 'k', 0x12, 0}))
		c := s.h2()
		defer c.close()
		id := c.open(false, grpcFields(pathWatch))
		c.data(id, false, frameMsg(0, []byte{0x0a, 0x50, 1}))
		s.note("watch", c.outcome(id, callWait))
	})
	add("wire-unpacked-filters", func(s *side) {
		for i, filters := range [][]byte{{0x28, 0, 0x28, 1}, {0x2a, 2, 0, 1}, {0x28, 1, 0x2a, 1, 0}} {
			c := s.h2()
			id := c.open(false, grpcFields(pathWatch))
			create := append([]byte{0x0a, 1, 'k'}, filters...)
			c.data(id, false, frameMsg(0, append([]byte{0x0a, byte(len(create))}, create...)))
			got := func(n int) bool { return c.wait(callWait, func() bool { return messages(c.stream(id).data) >= n }) }
			s.notef(fmt.Sprint("created ", i), "%v", got(1))
			s.put("k", "v")
			s.del("k")
			c.data(id, false, frameMsg(0, encode(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})))
			s.notef("progress", "%v", got(2))
			time.Sleep(50 * time.Millisecond)
			c.mu.Lock()
			n := messages(c.stream(id).data)
			c.mu.Unlock()
			s.notef("messages in all", "%d", n)
			c.close()
		}
	})
	add("wire-message-limits", func(s *side) {
		big := func(n int) []byte { return frameMsg(0, make([]byte, n)) }
		const limit = 2097152
		for _, n := range []uint32{limit + 1, limit * 2, 1 << 31, 0xffffffff} {
			head := make([]byte, 5)
			binary.BigEndian.PutUint32(head[1:], n)
			s.send(fmt.Sprint("unary, announced ", n), grpcFields(pathRange), head)
			s.send(fmt.Sprint("stream, announced ", n), grpcFields(pathStream), head)
			s.send(fmt.Sprint("watch, announced ", n), grpcFields(pathWatch), head)
		}
		s.send("the whole of it", grpcFields(pathRange), big(limit+1))
		for _, n := range []int{limit, limit - 10} { // undecodable, but taken in
			s.send(fmt.Sprint("at the limit, ", n), grpcFields(pathRange), big(n))
		}
		gz := zip(make([]byte, limit+1))
		s.send("over the limit once unpacked", grpcFields(pathRange, "grpc-encoding", "gzip"), frameMsg(1, gz))
		s.send("over the limit once unpacked, stream", grpcFields(pathStream, "grpc-encoding", "gzip"), frameMsg(1, gz))
		s.send("a bomb", grpcFields(pathRange, "grpc-encoding", "gzip"), frameMsg(1, zip(make([]byte, 200<<20))))
		s.send("at the limit once unpacked", grpcFields(pathRange, "grpc-encoding", "gzip"), frameMsg(1, zip(make([]byte, limit))))
	})
	add("wire-gzip", func(s *side) {
		s.quiet(func() { s.put("k", strings.Repeat("compressible ", 100)) })
		body := encode(&pb.RangeRequest{Key: kb("k")})
		gz := zip(body)
		s.sendGzip("gzip request", frameMsg(1, gz))
		s.sendGzip("gzip announced, message plain", frameMsg(0, body))
		s.sendGzip("error answer", frameMsg(1, zip(nil)))
		s.sendGzip("two gzip members", frameMsg(1, append(append([]byte{}, gz...), zip(nil)...)))
		for i, bad := range [][]byte{nil, []byte("no gzip"), gz[:len(gz)-1], gz[:10], append(append([]byte{}, gz...), "tail"...), flip(gz, len(gz)-6), flip(gz, len(gz)-2), flip(gz, 12)} {
			s.sendGzip(fmt.Sprint("broken ", i), frameMsg(1, bad))
		}
		s.send("broken on a stream", grpcFields(pathStream, "grpc-encoding", "gzip"), frameMsg(1, []byte("no gzip")))
		s.send("identity with flag", grpcFields(pathRange, "grpc-encoding", "identity"), frameMsg(1, gz))
		s.send("unknown encoding, no flag", grpcFields(pathRange, "grpc-encoding", "br"), frameMsg(0, body))
		s.send("unknown encoding, flag", grpcFields(pathRange, "grpc-encoding", "br"), frameMsg(1, gz))
		s.send("unknown encoding, stream", grpcFields(pathStream, "grpc-encoding", "br"), frameMsg(1, gz))
		s.send("unknown encoding, unknown rpc", grpcFields("/a/b", "grpc-encoding", "br"), frameMsg(1, gz))
	})
	add("wire-percent-encoding", func(s *side) {
		for _, p := range []string{"/a%b/c", "/ä/ö", "/a\"b/c", "/\x01/x", "/ /\x7f"} {
			s.send(fmt.Sprintf("path %q", p), grpcFields(p), rangeMsg())
		}
	})
	add("wire-end-stream-on-headers", func(s *side) {
		for _, p := range []string{pathRange, pathStream} {
			c := s.h2()
			id := c.open(true, grpcFields(p, "grpc-timeout", "400m"))
			s.note(p, c.expiry(id, callWait))
			c.close()
		}
		c := s.h2()
		defer c.close()
		id := c.open(true, grpcFields("/a/b"))
		s.note("unknown rpc", c.outcome(id, callWait))
	})
	add("wire-server-ends-first", func(s *side) {
		for _, p := range []string{pathRange, "/a/b", "/nothing"} {
			c := s.h2()
			id := c.open(false, grpcFields(p))
			c.data(id, false, rangeMsg())
			// For an unknown method, orlop resets the stream from a timer, which is late on a busy machine.
			c.wait(callWait, func() bool { return c.stream(id).rst })
			s.note("no half-close, "+p, c.outcome(id, callWait))
			c.close()
		}
		c := s.h2()
		defer c.close()
		id := c.open(false, grpcFields(pathStream))
		c.data(id, false, rangeMsg())
		s.note("a server stream waits for the half-close", c.outcome(id, 500*time.Millisecond))
		c.data(id, true, nil)
		s.note("and begins with it", c.outcome(id, callWait))
	})
	add("wire-messages-split-and-joined", func(s *side) {
		s.quiet(func() { s.put("k", "v") })
		c := s.h2()
		defer c.close()
		id := c.open(false, grpcFields(pathRange))
		message := rangeMsg()
		for i := range message {
			c.data(id, i == len(message)-1, message[i:i+1]) // an end that comes later races with the answer
			time.Sleep(time.Millisecond)
		}
		s.note("a byte per frame", c.outcome(id, callWait))
		id = c.open(false, grpcFields(pathKeep))
		var both []byte
		for i := range 3 {
			both = append(both, frameMsg(0, encode(&pb.LeaseKeepAliveRequest{ID: int64(i + 1)}))...)
		}
		c.data(id, true, both)
		s.note("three messages in a frame", c.outcome(id, callWait))
	})
	add("wire-many-calls-on-a-connection", func(s *side) {
		c := s.h2()
		defer c.close()
		var ids []uint32
		for range 300 {
			id := c.open(false, grpcFields(pathRange))
			c.data(id, true, rangeMsg())
			ids = append(ids, id)
		}
		ok := 0
		for _, id := range ids {
			if c.wait(callWait, func() bool { return c.stream(id).ended }) {
				ok++
			}
		}
		s.notef("answered", "%d", ok)
	})
	add("wire-settings", func(s *side) {
		c := s.h2()
		defer c.close()
		c.wait(callWait, func() bool { return len(c.settings) > 0 })
		c.mu.Lock()
		_, announced := c.settings["MAX_CONCURRENT_STREAMS"]
		s.notef("settings", "frame size %d, stream limit announced %v", c.settings["MAX_FRAME_SIZE"], announced && c.settings["MAX_CONCURRENT_STREAMS"] != 4294967295)
		c.mu.Unlock()
	})
	addFresh("wire-max-concurrent-streams", func(s *side) {
		c := s.h2()
		defer c.close()
		c.wait(callWait, func() bool { return len(c.settings) > 0 })
		s.notef("settings", "limit %d", c.settings["MAX_CONCURRENT_STREAMS"])
		var ids []uint32
		for range 5 {
			ids = append(ids, c.open(false, grpcFields(pathWatch)))
			time.Sleep(20 * time.Millisecond)
		}
		for i, id := range ids {
			wait := silence
			if i >= 3 {
				wait = callWait
			}
			s.note(fmt.Sprint("stream ", i), c.outcome(id, wait))
		}
		c.write(func() error { return c.fr.WriteRSTStream(ids[0], 8) })
		time.Sleep(100 * time.Millisecond)
		id := c.open(false, grpcFields(pathRange))
		c.data(id, true, rangeMsg())
		s.note("a place became free", c.outcome(id, callWait))
	}, "--max-concurrent-streams=3")
	add("wire-ping-policing", func(s *side) {
		c := s.h2()
		defer c.close()
		c.open(false, grpcFields(pathWatch))
		s.note("with an open stream", c.pings(12))
		d := s.h2()
		defer d.close()
		s.note("without a stream", d.pings(12))
		e := s.h2()
		defer e.close()
		id := e.open(false, grpcFields(pathRange))
		e.data(id, true, rangeMsg())
		e.wait(callWait, func() bool { return e.stream(id).ended })
		s.note("after a call", e.pings(12))
		// Answers in between reset the count.
		f := s.h2()
		defer f.close()
		good := 0
		for range 8 {
			f.ping()
			id := f.open(false, grpcFields(pathRange))
			f.data(id, true, rangeMsg())
			if f.wait(callWait, func() bool { return f.stream(id).ended }) {
				good++
			}
		}
		s.notef("a ping per call", "%d calls good, goaway %q", good, f.goaway)
	})
	addFresh("wire-ping-policing-flag", func(s *side) {
		c := s.h2()
		defer c.close()
		c.open(false, grpcFields(pathWatch))
		s.note("pings 600 ms apart, 500 ms allowed", c.pingsEvery(5, 600*time.Millisecond))
		s.note("pings without a pause", c.pings(12))
	}, "--grpc-keepalive-min-time=500ms")
	addFresh("wire-server-pings-an-idle-connection", func(s *side) {
		c := s.h2()
		defer c.close()
		c.open(false, grpcFields(pathWatch))
		time.Sleep(4500 * time.Millisecond)
		c.mu.Lock()
		s.notef("answered pings keep it open", "closed %v", c.closed)
		c.mu.Unlock()
		// A client that reads nothing is cut.
		conn, err := net.Dial("tcp", s.srv.addr)
		if err != nil {
			s.fail("%v", err)
		}
		defer conn.Close()
		fmt.Fprint(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00")
		conn.SetReadDeadline(time.Now().Add(callWait))
		_, err = io.Copy(io.Discard, conn)
		s.notef("a silent one is closed", "%v", err == nil || !isTimeout(err))
	}, "--grpc-keepalive-interval=1s", "--grpc-keepalive-timeout=3s")
	add("wire-first-bytes", func(s *side) {
		for _, x := range []string{"GET /version HTTP/1.0\r\n\r\n", "garbage\r\n", "PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n", "PRI * HTTP/1.1\r\n\r\n", "\r\n\r\n", "GET / HTTP/3.0\r\n\r\n", "POST\r\n\r\n"} {
			s.notef(fmt.Sprintf("%q", x), "%s", firstBytes(s.srv.addr, x))
		}
	})
}

func isTimeout(err error) bool {
	n, ok := err.(net.Error)
	return ok && n.Timeout()
}

// firstBytes sends x on a new connection and tells the first line of the answer, or how it ended.
func firstBytes(addr, x string) string {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	io.WriteString(conn, x)
	conn.SetReadDeadline(time.Now().Add(callWait))
	b := make([]byte, 4096)
	n, err := conn.Read(b)
	if n > 0 && b[0] == 0 {
		return "an HTTP/2 frame"
	}
	if n > 0 {
		line, _, _ := strings.Cut(string(b[:n]), "\r\n")
		version, code, _ := strings.Cut(line, " ")
		return version + " " + code[:min(len(code), 3)] // the reason phrase means nothing
	}
	if isTimeout(err) {
		return "still open"
	}
	return "closed"
}

// unpackText is the message for broken gzip data. How the library words it, with offsets, is its own.
var unpackText = regexp.MustCompile(`(grpc: failed to (?:decompress the message|read decompressed data): ).*"`)

func (s *side) sendGzip(label string, body []byte) {
	c := s.h2()
	defer c.close()
	id := c.open(false, grpcFields(pathRange, "grpc-encoding", "gzip"))
	c.data(id, true, body)
	out := unpackText.ReplaceAllString(c.outcome(id, callWait), "${1}<text of the unpacker>\"")
	c.mu.Lock()
	d := c.stream(id).data
	c.mu.Unlock()
	if len(d) > 5 && d[0] == 1 {
		plain, err := unzip(d[5:])
		r := &pb.RangeResponse{}
		out += fmt.Sprintf("  unpacked, error %v, decodes %v\n", err, decode(plain, r)) + s.p.message(r)
	}
	s.note(label, out)
}

func flip(b []byte, i int) []byte {
	c := append([]byte{}, b...)
	c[i] ^= 0x55
	return c
}

func messages(d []byte) int {
	n := 0
	for len(d) >= 5 {
		l := int(binary.BigEndian.Uint32(d[1:5]))
		if len(d) < 5+l {
			break
		}
		d = d[5+l:]
		n++
	}
	return n
}

// pings sends pings one after another, each once the last was answered, until GOAWAY.
func (c *h2) pings(n int) string { return c.pingsEvery(n, 10*time.Millisecond) }

func (c *h2) pingsEvery(n int, pause time.Duration) string {
	c.mu.Lock()
	first := c.acks
	c.mu.Unlock()
	sent := 0
	for i := range n {
		c.ping()
		sent++
		c.wait(callWait, func() bool { return c.acks >= first+i+1 || c.goaway != "" })
		c.settle() // a GOAWAY comes behind the answer
		time.Sleep(pause)
		c.mu.Lock()
		stop := c.goaway != "" || c.closed
		c.mu.Unlock()
		if stop {
			break
		}
	}
	wait := time.Second
	if sent < n {
		wait = callWait
	}
	closed := c.wait(wait, func() bool { return c.closed })
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Sprintf("  %d pings sent, %d acked, goaway %s, closed %v\n", sent, c.acks-first, c.goaway, closed)
}
