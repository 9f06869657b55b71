// Package apiserver is a real kube-apiserver with its etcd for tests that need no node: it
// owns their start in a network namespace of the test's own, and their end.
//
// The programs come from `make kubernetes`; a test package calls Main from its TestMain.
package apiserver

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/test/sandbox"
)

// Bin returns the folder of the Kubernetes programs: CAUSEWAY_KUBERNETES_BIN, or the cache
// that `make kubernetes` fills.
func Bin() string {
	if dir := os.Getenv("CAUSEWAY_KUBERNETES_BIN"); dir != "" {
		return dir
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = "/root/.cache"
	}
	return filepath.Join(cache, "causeway", "kubernetes", "bin")
}

// Main runs the tests of a package in a network namespace of their own, in which an API
// server listens on loopback. set is called with the administrator's configuration before
// the first test; extra are flags of kube-apiserver.
func Main(m *testing.M, set func(*rest.Config), extra ...string) {
	MainServer(m, func(s *Server) { set(s.Config) }, extra...)
}

// MainServer is Main for tests that stop and start the API server.
func MainServer(m *testing.M, set func(*Server), extra ...string) {
	os.Exit(run(m, set, extra))
}

func run(m *testing.M, set func(*Server), extra []string) int {
	if code, inside := sandbox.Reexec(sandbox.Config{}); !inside {
		return code
	}
	dir, err := os.MkdirTemp("", "causeway-apiserver-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	// The servers trade memory for CPU time. Start does not set this, because benchmarks measure them.
	s := &Server{dir: dir, extra: extra, env: []string{"GOGC=300"}}
	if err := s.startBoth(); err != nil {
		fmt.Fprintln(os.Stderr, "kube-apiserver for the tests:", err)
		return 1
	}
	defer s.Stop()
	set(s)
	return m.Run()
}

// Server is a running API server.
type Server struct {
	Config *rest.Config // of a member of system:masters
	dir    string
	extra  []string
	env    []string  // added to the environment of both programs
	procs  []process // etcd first

	programs map[string]string // paths by name; a restart runs the same program, also if the environment has changed
}

// Dir returns the directory of the server's files. Main removes it after the last test.
func (s *Server) Dir() string { return s.dir }

// process is a program that runs.
type process struct {
	cmd   *exec.Cmd
	ended chan struct{}
}

func (p process) kill() {
	p.cmd.Process.Kill()
	<-p.ended
}

const token = "causeway-test-administrator"

// readyTime is for a server that hangs: it starts within seconds, and within minutes on a busy machine.
const readyTime = 10 * time.Minute

// Start starts etcd and kube-apiserver in this process's network namespace, whose loopback
// it brings up, and waits until they are ready. Files go to dir.
func Start(dir string, extra ...string) (*Server, error) {
	s := &Server{dir: dir, extra: extra}
	if err := s.startBoth(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Server) startBoth() error {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	if err := netlink.LinkSetUp(lo); err != nil {
		return err
	}
	if err := s.writeKeys(); err != nil {
		return err
	}
	if err := s.startEtcd(); err != nil {
		return err
	}
	s.Config = &rest.Config{
		Host: "https://127.0.0.1:6443", BearerToken: token, QPS: 1000, Burst: 2000,
		TLSClientConfig: rest.TLSClientConfig{Insecure: true},
	}
	if err := s.StartAPI(); err != nil {
		s.Stop()
		return err
	}
	return nil
}

func (s *Server) startEtcd() error {
	return s.start("etcd", "--data-dir", filepath.Join(s.dir, "etcd"), "--unsafe-no-fsync", "--log-level", "error",
		"--listen-client-urls", "http://127.0.0.1:2379", "--advertise-client-urls", "http://127.0.0.1:2379", "--listen-peer-urls", "http://127.0.0.1:2380")
}

func (s *Server) writeKeys() error {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	return errors.Join(
		os.WriteFile(filepath.Join(s.dir, "sa.key"), text, 0o600),
		os.WriteFile(filepath.Join(s.dir, "tokens.csv"), []byte(token+",admin,admin,system:masters\n"), 0o600),
	)
}

// ReplaceServiceAccountKey restarts kube-apiserver with a new key. It then rejects all tokens that it has issued.
func (s *Server) ReplaceServiceAccountKey() error {
	s.StopAPI()
	if err := s.writeKeys(); err != nil {
		return err
	}
	return s.StartAPI()
}

// StartAPI starts kube-apiserver, after StopAPI again, and waits until it is ready.
func (s *Server) StartAPI() error {
	key := filepath.Join(s.dir, "sa.key")
	args := append([]string{
		"--etcd-servers=http://127.0.0.1:2379", "--cert-dir=" + filepath.Join(s.dir, "cert"), "--bind-address=127.0.0.1", "--secure-port=6443",
		"--service-cluster-ip-range=10.96.0.0/16,fd96::/112", "--authorization-mode=Node,RBAC", "--enable-admission-plugins=NodeRestriction",
		"--disable-admission-plugins=ServiceAccount", "--allow-privileged=true", "--token-auth-file=" + filepath.Join(s.dir, "tokens.csv"),
		"--service-account-issuer=https://kubernetes.default.svc.cluster.local", "--service-account-key-file=" + key, "--service-account-signing-key-file=" + key,
		"--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none",
	}, s.extra...)
	if err := s.start("kube-apiserver", args...); err != nil {
		return err
	}
	h, err := rest.HTTPClientFor(s.Config)
	if err != nil {
		return err
	}
	deadline := time.Now().Add(readyTime)
	for {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Config.Host+"/readyz", nil)
		if err != nil {
			cancel()
			return err
		}
		resp, err := h.Do(req)
		if err == nil {
			resp.Body.Close()
		}
		cancel()
		if err == nil && resp.StatusCode == http.StatusOK {
			return nil
		}
		if time.Now().After(deadline) {
			out, _ := os.ReadFile(filepath.Join(s.dir, "kube-apiserver.log"))
			return fmt.Errorf("not ready after %s (%v); its log ends with:\n%s", readyTime, err, tail(out))
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func tail(b []byte) []byte {
	lines := bytes.Split(b, []byte("\n"))
	return bytes.Join(lines[max(0, len(lines)-25):], []byte("\n"))
}

// start starts a program that ends with this process. A thread is kept for it: the kernel sends
// PR_SET_PDEATHSIG when the thread that forked ends (prctl(2)), and tests have threads that end.
func (s *Server) start(name string, args ...string) error {
	if err := CheckPrebuilt(); err != nil {
		return err
	}
	path := cmp.Or(s.programs[name], Program(name))
	if s.programs == nil {
		s.programs = map[string]string{}
	}
	s.programs[name] = path
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("%w: run `make kubernetes` first", err)
	}
	out, err := os.OpenFile(filepath.Join(s.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	cmd := exec.Command(path, args...)
	cmd.Env = append(os.Environ(), s.env...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(ended)
		err := cmd.Start()
		started <- err
		if err == nil {
			cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		return err
	}
	s.procs = append(s.procs, process{cmd, ended})
	return nil
}

// StopAPI ends kube-apiserver and leaves etcd.
func (s *Server) StopAPI() {
	for _, p := range s.procs[1:] {
		p.kill()
	}
	s.procs = s.procs[:1]
}

// Stop ends both.
func (s *Server) Stop() {
	s.StopAPI()
	s.procs[0].kill()
}
