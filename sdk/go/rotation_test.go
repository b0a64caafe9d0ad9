package assent_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

func inPEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func newCertificate(t *testing.T, name string) (chain, key []byte) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().Add(time.Hour)}
	chain, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	is(t, err)
	key, err = x509.MarshalPKCS8PrivateKey(private)
	is(t, err)
	return inPEM("CERTIFICATE", chain), inPEM("PRIVATE KEY", key)
}

// certificateEcho responds with the name in the client's certificate.
func certificateEcho(t *testing.T) (url string, authorities assent.Secret) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, r.TLS.PeerCertificates[0].DNSNames[0])
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL, assent.SecretText(string(inPEM("CERTIFICATE", server.Certificate().Raw)))
}

type logLines chan string

func (lines logLines) Write(line []byte) (int, error) {
	lines <- string(line)
	return len(line), nil
}

func TestAClientCertificateRotatesOneFileAtATime(t *testing.T) {
	folder := t.TempDir()
	write := func(name string, content []byte) assent.Secret {
		is(t, os.WriteFile(filepath.Join(folder, name), content, 0o600))
		return assent.SecretFile(filepath.Join(folder, name))
	}
	url, authorities := certificateEcho(t)
	chain, key := newCertificate(t, "old")
	warnings := make(logLines, 10)
	client, err := durable.NewClient(assent.Options{
		Endpoints: []string{down()}, Logger: slog.New(slog.NewTextHandler(warnings, nil)),
		Targets: []assent.Target{{Origin: url, Certificate: &assent.TargetCertificate{Chain: write("chain", chain), PrivateKey: write("key", key), Authorities: authorities}}},
	})
	is(t, err)
	defer client.Close()
	// The calls keep a connection alive, which must not keep its certificate in use.
	callUntil := func(isDone func(name string) bool) {
		t.Helper()
		for giveUp := time.Now().Add(time.Minute); time.Now().Before(giveUp); time.Sleep(20 * time.Millisecond) {
			response := core.Of(client).Call(t.Context(), core.Call{URL: url})
			if isDone(response.Body) {
				return
			}
			equal(t, response.Body+response.Detail, "old")
		}
		t.Fatal("the files were not read again")
	}

	chain, key = newCertificate(t, "new")
	write("chain", chain)
	callUntil(func(name string) bool { return len(warnings) > 0 && name == "old" })
	write("key", key)
	callUntil(func(name string) bool { return name == "new" })
	equal(t, len(warnings), 1)
}
