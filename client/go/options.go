package orlop

import (
	"log"
	"strings"
	"time"
)

// Options of a client. What is not set has etcd's default. The struct never gains a field, so unkeyed literals keep compiling:
// further options are passed to ConnectWith.
type Options struct {
	Endpoints                 string // separated by commas
	CAFile, CertFile, KeyFile string
	User, Password            string
	Timeout                   time.Duration // of a request, which is retried until then; 0: none, and each endpoint is tried once
}

// ConnectOption is an option of ConnectWith.
type ConnectOption func(*settings)

// WithConnectTimeout limits each connection attempt. The default is 2 seconds.
func WithConnectTimeout(d time.Duration) ConnectOption {
	return func(s *settings) { s.connectTimeout = d }
}

// WithServerName sets the name that the servers' certificates must be valid for. The default is each endpoint's host.
func WithServerName(name string) ConnectOption {
	return func(s *settings) { s.serverName = name }
}

// WithToken sets an externally issued token, instead of a user and password.
func WithToken(token string) ConnectOption {
	return func(s *settings) { s.token = token }
}

type settings struct {
	Options
	connectTimeout    time.Duration
	serverName, token string
}

// plaintextEndpoints returns the endpoints that do not use TLS. An empty Endpoints is returned without a scheme.
func (s settings) plaintextEndpoints() (urls []string) {
	if s.Endpoints == "" {
		return []string{"127.0.0.1:2379"}
	}
	for _, url := range strings.Split(s.Endpoints, ",") {
		url = strings.TrimSpace(url)
		scheme, _, explicit := strings.Cut(url, "://")
		if explicit && (scheme == "http" || scheme == "unix") || !explicit && url != "" && s.CAFile+s.CertFile == "" {
			urls = append(urls, url)
		}
	}
	return urls
}

func (s settings) check() error {
	if strings.Contains(s.Endpoints+s.CAFile+s.CertFile+s.KeyFile+s.User+s.Password+s.serverName+s.token, "\x00") {
		return invalid("an option contains a zero byte")
	}
	for _, url := range s.plaintextEndpoints() {
		if s.serverName != "" && !strings.Contains(url, "://") {
			return invalid("a server name is set, but " + url + " would not use TLS: pass an endpoint that begins with https://")
		}
	}
	return nil
}

func (s settings) warnOfPlaintext() {
	if s.CAFile+s.CertFile+s.KeyFile+s.serverName == "" {
		return
	}
	for _, url := range s.plaintextEndpoints() {
		log.Printf("orlop: warning: %s does not use TLS, although TLS options are set: begin it with https:// or unixs://", url)
	}
}
