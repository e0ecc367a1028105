package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"orlop/testlib"
)

// cluster is one control plane on one datastore, in a folder of its own.
//
// The API server runs with the settings that make a wrong datastore show: it compares every cache with the
// store every few seconds and panics on a difference, compacts every ten seconds, and lets events expire
// after thirty. No part of it may end unless the test ends it; check() says so.
type cluster struct {
	version   string // of Kubernetes, in a group
	dir       string
	bin       string // kube-apiserver and the others
	store     *datastore
	port      int
	encrypted bool // Secrets are encrypted before they are stored
	streams   bool // this version of Kubernetes lists through RangeStream
	// An undo writes several objects in one revision. Since 1.38 the API server logs that as an error, and with its
	// strict checks it panics. It compares its cache with the store either way.
	sharesRevisions bool

	apiserver, controllers, scheduler *testlib.Server

	admin    *api
	kubelets *kubelets

	killing chan struct{} // of a cluster: closed when its members are killed no more

	checks consistency // counted by API servers that have since been stopped
}

const (
	adminToken = "admin-token"
	aliceToken = "alice-token" // a user without any rights of her own

	consistencyPeriod = "3s"
	eventTTL          = 30 * time.Second
)

var nodeNames = []string{"node-0", "node-1", "node-2"}

// newCluster prepares the files of a control plane; start starts it.
func newCluster(dir, bin string, store *datastore) (*cluster, error) {
	c := &cluster{dir: dir, bin: bin, store: store, port: testlib.FreePort()}
	c.admin = newAPI(c.url(), adminToken)
	if err := writeServiceAccountKey(c.file("sa.key")); err != nil {
		return nil, err
	}
	files := map[string]string{
		"tokens.csv":      adminToken + ",admin,admin,system:masters\n" + aliceToken + ",alice,alice\n",
		"kubeconfig":      kubeconfig(c.url(), adminToken),
		"encryption.yaml": encryptionConfig,
	}
	for name, content := range files {
		if err := os.WriteFile(c.file(name), []byte(content), 0o600); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *cluster) file(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) url() string { return fmt.Sprintf("https://127.0.0.1:%d", c.port) }

func kubeconfig(server, token string) string {
	return fmt.Sprintf(`apiVersion: v1
kind: Config
clusters:
- name: test
  cluster: {server: %q, insecure-skip-tls-verify: true}
users:
- name: test
  user: {token: %q}
contexts:
- name: test
  context: {cluster: test, user: test}
current-context: test
`, server, token)
}

// New secrets are sealed; those stored before encryption was turned on stay readable.
const encryptionConfig = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox:
      keys:
      - {name: key1, secret: "YWJjZGVmZ2hpamtsbW5vcHFyc3R1dnd4eXphYmNkZWY="}
  - identity: {}
`

func (c *cluster) start() error {
	if err := c.startAPIServer(); err != nil {
		return err
	}
	if err := c.startControllers(); err != nil {
		return err
	}
	var err error
	c.kubelets, err = startKubelets(c.admin, nodeNames...)
	return err
}

// apiserverArgs are the flags that name the datastore and nothing else; k3s passes the same.
func (c *cluster) apiserverArgs() []string {
	args := []string{"--etcd-servers=" + c.store.urls()}
	if certs := c.store.certs; certs != nil {
		args = append(args, "--etcd-cafile="+certs.ca, "--etcd-certfile="+certs.clientCert, "--etcd-keyfile="+certs.clientKey)
	}
	return args
}

func (c *cluster) startAPIServer() error {
	return c.startAPIServerOn(c.apiserverArgs())
}

func (c *cluster) startAPIServerOn(storage []string) error {
	args := append([]string{
		filepath.Join(c.bin, "kube-apiserver"),
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-signing-key-file=" + c.file("sa.key"),
		"--service-account-key-file=" + c.file("sa.key"),
		"--cert-dir=" + c.file("apiserver-certificates"),
		"--service-cluster-ip-range=10.0.0.0/24",
		"--authorization-mode=Node,RBAC",
		"--token-auth-file=" + c.file("tokens.csv"),
		"--bind-address=127.0.0.1",
		fmt.Sprintf("--secure-port=%d", c.port),
		"--advertise-address=192.0.2.1", // a machine without a default route has no address to find
		"--etcd-compaction-interval=10s",
		"--event-ttl=" + eventTTL.String(),
		"--etcd-count-metric-poll-period=5s",
		"--allow-privileged=true",
	}, storage...)
	if c.encrypted {
		args = append(args, "--encryption-provider-config="+c.file("encryption.yaml"))
	}
	env := []string{
		fmt.Sprintf("KUBE_WATCHCACHE_CONSISTENCY_CHECKER=%t", !c.sharesRevisions),
		"KUBE_PANIC_WATCH_DECODE_ERROR=true",
		"KUBE_WATCHCACHE_CONSISTENCY_PERIOD=" + consistencyPeriod,
	}
	p, err := startProcess("kube-apiserver", c.dir, env, args...)
	if err != nil {
		return err
	}
	c.apiserver = p
	return c.waitReady()
}

func (c *cluster) waitReady() error {
	return c.apiserver.WaitReadyBy(func() error {
		_, err := c.admin.raw("/readyz")
		return err
	})
}

func (c *cluster) startControllers() error {
	var err error
	c.controllers, err = startProcess("kube-controller-manager", c.dir, nil,
		filepath.Join(c.bin, "kube-controller-manager"),
		"--kubeconfig="+c.file("kubeconfig"),
		"--service-account-private-key-file="+c.file("sa.key"),
		"--root-ca-file="+c.file("apiserver-certificates/apiserver.crt"),
		"--use-service-account-credentials=false",
		"--leader-elect=false",
		"--bind-address=127.0.0.1",
		fmt.Sprintf("--secure-port=%d", testlib.FreePort()),
		"--kube-api-qps=500", "--kube-api-burst=1000",
		"--horizontal-pod-autoscaler-sync-period=2s",
		"--pvclaimbinder-sync-period=2s",
		"--node-monitor-grace-period=1h", // the simulated kubelets report Ready only once
	)
	if err != nil {
		return err
	}
	c.scheduler, err = startProcess("kube-scheduler", c.dir, nil,
		filepath.Join(c.bin, "kube-scheduler"),
		"--kubeconfig="+c.file("kubeconfig"),
		"--leader-elect=false",
		"--bind-address=127.0.0.1",
		fmt.Sprintf("--secure-port=%d", testlib.FreePort()),
		"--kube-api-qps=500", "--kube-api-burst=1000",
	)
	return err
}

// stopAPIServer ends it as an administrator does, and keeps what its checker counted. Once its own part is
// over, which shows in the datastore by its address being gone, it still waits a minute for clients that
// watch; the test does not.
func (c *cluster) stopAPIServer() error {
	counted, err := c.consistency()
	if err != nil {
		return err
	}
	c.checks.add(counted)
	c.apiserver.Signal(syscall.SIGTERM)
	err = testlib.Until("the API server to take back its address", func() error {
		keys, err := c.store.keys("/registry/masterleases/")
		return testlib.Holds(err == nil && len(keys) == 0, "stored are %v (%v)", keys, err)
	})
	c.apiserver.Terminate(2 * time.Second)
	return err
}

// stop ends everything in any state; nil is fine.
func (c *cluster) stop() {
	if c == nil {
		return
	}
	c.kubelets.stop()
	c.scheduler.Kill()
	c.controllers.Kill()
	c.apiserver.Kill()
	c.store.kill()
}

// check says which part of the control plane ended without being asked to.
func (c *cluster) check() error {
	parts := []*testlib.Server{c.apiserver, c.controllers, c.scheduler}
	for _, m := range c.store.members {
		parts = append(parts, m.running())
	}
	for _, p := range parts {
		if p != nil && !p.IsRunning() {
			return fmt.Errorf("a process ended: %v; see %s", p.State(), p.LogFile)
		}
	}
	return nil
}

// kubectl runs one command as the administrator and returns what it printed.
func (c *cluster) kubectl(stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	deadline := time.Now().Add(ridePatience)
	for again := false; ; again = true {
		cmd := c.kubectlCommand(ctx, args...)
		cmd.Stdin = strings.NewReader(stdin)
		var stdout, stderr bytes.Buffer
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		err := cmd.Run()
		complaint := strings.TrimSpace(stderr.String())
		if err == nil || again && kubectlDoneBefore(args, complaint) {
			return stdout.String(), nil
		}
		if !c.admin.rides || !isOutage(complaint) || time.Now().After(deadline) {
			return stdout.String(), fmt.Errorf("kubectl %s: %w: %s", strings.Join(args, " "), err, complaint)
		}
	}
}

func (c *cluster) kubectlCommand(ctx context.Context, args ...string) *exec.Cmd {
	args = append([]string{"--kubeconfig=" + c.file("kubeconfig"), "--cache-dir=" + c.file("kubectl-cache")}, args...)
	return exec.CommandContext(ctx, filepath.Join(c.bin, "kubectl"), args...)
}
