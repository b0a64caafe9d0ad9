package assent_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const statedFailure = `{"dtm_result":"FAILURE","message":"no funds"}`

var step = core.Branch{GID: "g", TransType: "workflow", BranchID: "pay", Op: "action"}

func gzipped(text string) string {
	var buffer bytes.Buffer
	writer := gzip.NewWriter(&buffer)
	io.WriteString(writer, text)
	writer.Close()
	return buffer.String()
}

func via(status int, then http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			then(w, r)
		} else {
			http.Redirect(w, r, "/moved", status)
		}
	}
}

func echoAuthorization(w http.ResponseWriter, r *http.Request) {
	io.WriteString(w, r.Header.Get("Authorization"))
}

func TestResponsesOfAService(t *testing.T) {
	const page = "<!DOCTYPE html>\n<html><body>Sign in</body></html>"
	conn := core.Of(newClient(t, assent.Options{}))
	for want, responses := range map[core.Verdict]map[string]http.HandlerFunc{
		core.Success: {
			"204":                 reply(204, ""),
			"XML":                 reply(200, `<?xml version="1.0"?><Envelope><Body>paid</Body></Envelope>`),
			"a word in the data":  reply(200, `{"note":"after a FAILURE"}`),
			"a stated success":    reply(200, `{"last":`+statedFailure+`,"dtm_result":"SUCCESS"}`),
			"a user's text":       reply(200, fmt.Sprintf(`{"memo":%q}`, statedFailure)),
			"a key in other case": reply(200, `{"DTM_RESULT":"FAILURE"}`),
			"an escaped word":     reply(200, `{"dtm_result":"\u0046AILURE"}`),
			"gzip":                reply(200, gzipped("{}"), "Content-Encoding", "gzip"),
			"307":                 via(307, reply(200, "{}")),
		},
		core.Failure: {
			"409":                 reply(409, "no"),
			"byte order mark":     reply(200, "\ufeff"+statedFailure),
			"cut off":             reply(200, statedFailure[:30]),
			"an envelope":         reply(200, `{"data":`+statedFailure+`}`),
			"encoded twice":       reply(200, fmt.Sprintf("%q", statedFailure)),
			"the word":            reply(200, "FAILURE\n"),
			"503 that states it":  reply(503, statedFailure),
			"500 of dtm's client": reply(500, `{"message":"no funds FAILURE"}`),
			"gzip":                reply(200, gzipped(statedFailure), "Content-Encoding", "gzip"),
			"a character set":     reply(200, statedFailure, "Content-Encoding", "UTF-8"),
			"303 that states it":  via(303, reply(200, statedFailure)),
		},
		core.Ongoing: {
			"409 that states it": reply(409, `{"dtm_result":"ONGOING"}`),
			"425 with a failure": reply(425, statedFailure),
		},
		core.Unknown: {
			"a page":                  reply(200, page),
			"behind a comment":        reply(200, "\ufeff<!-- sso --><html lang=en>"),
			"a gateway":               reply(502, "SSLV3_ALERT_HANDSHAKE FAILURE"),
			"409 in damaged gzip":     reply(409, "x", "Content-Encoding", "gzip"),
			"gzip with another label": reply(200, gzipped("{}"), "Content-Encoding", "binary"),
			"an unknown coding":       reply(200, "{}", "Content-Encoding", "squeeze"),
			"UTF-16":                  reply(200, "F\x00A\x00I\x00L\x00U\x00R\x00E\x00", "Content-Type", "text/plain; charset=UTF-16"),
			"damaged gzip":            reply(200, gzipped("{}")[:12], "Content-Encoding", "gzip"),
			"Brotli":                  reply(200, "\x8b\x00\x80{}\x03", "Content-Encoding", "br"),
			"too large":               reply(200, strings.Repeat(" ", 16<<20+1)),
			"302":                     via(302, reply(200, "{}")),
			"307 to a page":           via(307, reply(200, page)),
			"307 without end":         reply(307, "", "Location", "/"),
		},
	} {
		for name, handler := range responses {
			if got := conn.Call(t.Context(), core.Call{Branch: step, URL: serve(t, handler)}); got.Verdict != want {
				t.Errorf("%s: got %d (%s), want %d", name, got.Verdict, got.Detail, want)
			}
		}
	}
}

func TestResponsesOfAProvider(t *testing.T) {
	conn := core.Of(newClient(t, assent.Options{}))
	call := core.Call{Provider: true, Field: []byte(`{"path":"/a~1b/0","success":["paid",1],"failure":[null]}`)}
	is(t, json.Unmarshal([]byte(`[402,{"status":400,"path":"/code","except":[7]},{"status":404,"path":"/code","values":["gone"]}]`), &call.RefusedBy))
	for _, test := range []struct {
		status int
		body   string
		want   core.Verdict
	}{
		{201, `{"a/b":["paid"],"dtm_result":"FAILURE"}`, core.Success},
		{200, `{"a/b":[1.0]}`, core.Success},
		{200, `{"a/b":[null]}`, core.Failure},
		{200, `{"a/b":[]}`, core.Unknown},
		{200, `{"a/b":[{}]}`, core.Unknown},
		{402, ``, core.Failure},
		{409, statedFailure, core.Unknown},
		{400, `{"code":8}`, core.Failure},
		{400, `{"code":"7"}`, core.Unknown},
		{400, `{"code":null}`, core.Unknown},
		{404, `{"code":"gone"}`, core.Failure},
		{404, `{}`, core.Unknown},
	} {
		call.URL = serve(t, reply(test.status, test.body))
		if got := conn.Call(t.Context(), call).Verdict; got != test.want {
			t.Errorf("%d %s: got %d, want %d", test.status, test.body, got, test.want)
		}
	}
}

// The provider has charged, and would answer the repeat with a 400 that counts as a refusal.
func TestACallWithAKeyIsNeverRepeatedSilently(t *testing.T) {
	provider := newService(t, map[string]http.HandlerFunc{"/charge": hangUp})
	conn := core.Of(newClient(t, assent.Options{}))
	call := core.Call{URL: provider.url + "/warm", Provider: true, Header: map[string]string{"Idempotency-Key": "k"}, Body: []byte("{}")}
	equal(t, conn.Call(t.Context(), call).Verdict, core.Success)
	call.URL = provider.url + "/charge"
	response := conn.Call(t.Context(), call)
	equal(t, response.Verdict, core.Unknown)
	equal(t, response.NotSent, false)
	provider.got(t, "/warm {}", "/charge {}")
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestOnlyARequestWithoutAConnectionIsNotSent(t *testing.T) {
	conn := core.Of(newClient(t, assent.Options{}))
	refused := conn.Call(t.Context(), core.Call{URL: down() + "/?key=hunter2"})
	if !refused.NotSent || !strings.HasPrefix(refused.Detail, "got no answer: connection refused: ") || strings.Contains(refused.Detail, "hunter2") {
		t.Errorf("got %+v", refused)
	}
	equal(t, conn.Call(t.Context(), core.Call{URL: serve(t, reply(307, "", "Location", down()))}).NotSent, false)
	opaque := &http.Client{Transport: roundTripper(func(*http.Request) (*http.Response, error) { return nil, io.EOF })}
	equal(t, core.Of(newClient(t, assent.Options{HTTPClient: opaque})).Call(t.Context(), core.Call{URL: down()}).NotSent, false)
}

func TestCredentialsStayWithinTheirTarget(t *testing.T) {
	const key = "sk_live_0123/456="
	var seen atomic.Value
	record := func(w http.ResponseWriter, r *http.Request) {
		seen.Store(r.Header.Get("Authorization"))
		switch r.URL.Path {
		case "/v1/in":
			http.Redirect(w, r, "/v1/pay", http.StatusTemporaryRedirect)
		case "/v1/out":
			http.Redirect(w, r, "/other", http.StatusTemporaryRedirect)
		case "/v1/denied":
			reply(401, statedFailure)(w, r)
		default:
			fmt.Fprintf(w, `{"key":"%s"}`, strings.ReplaceAll(key, "/", `\/`))
		}
	}
	origin := serve(t, record)
	conn := core.Of(newClient(t, assent.Options{Targets: []assent.Target{{
		Origin: origin, PathPrefix: "/v1",
		Headers: map[string]assent.TargetHeader{"authorization": {Prefix: "Bearer", Secret: assent.SecretText(key)}},
	}}}))
	for path, isSent := range map[string]bool{
		"/v1/pay": true, "/v1/in": true, "/v1/out": false, "/v10": false, "/v1/../x": false, "/v1/%252e%252e/x": false, "/v1/．．/x": false,
	} {
		response := conn.Call(t.Context(), core.Call{URL: origin + path})
		if (seen.Load() == "Bearer "+key) != isSent || isSent && response.Body != `{"key":"[redacted header authorization]"}` {
			t.Errorf("%s got %q, and returned %q", path, seen.Load(), response.Body)
		}
	}
	conn.Call(t.Context(), core.Call{URL: origin + "/v1/pay", Header: map[string]string{"host": "other"}})
	equal(t, seen.Load(), "")
	equal(t, conn.Call(t.Context(), core.Call{URL: origin + "/v1/denied"}).Verdict, core.Unknown)
}

func TestAnAccessTokenIsKeptUntilItIsRejected(t *testing.T) {
	var issued atomic.Int32
	issuer := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if id, secret, _ := r.BasicAuth(); id == "shop" && secret == "client-secret" && r.FormValue("scope") == "pay" {
			fmt.Fprintf(w, `{"access_token":"t%d","expires_in":"3600"}`, issued.Add(1))
		}
	})
	api := newService(t, map[string]http.HandlerFunc{"/": echoAuthorization, "/denied": reply(401, "")})
	oauth := &assent.OAuth2{TokenURL: issuer, ClientID: "shop", ClientSecret: assent.SecretText("client-secret"), Scope: "pay"}
	conn := core.Of(newClient(t, assent.Options{Targets: []assent.Target{{Origin: api.url, OAuth2: oauth}}}))
	for _, call := range [][2]string{{"/", "Bearer t1"}, {"/", "Bearer t1"}, {"/denied", ""}, {"/", "Bearer t2"}} {
		equal(t, conn.Call(t.Context(), core.Call{URL: api.url + call[0]}).Body, call[1])
	}
	oauth.TokenURL = down()
	conn = core.Of(newClient(t, assent.Options{Targets: []assent.Target{{Origin: api.url, OAuth2: oauth}}}))
	equal(t, conn.Call(t.Context(), core.Call{URL: api.url}).NotSent, true)
}

func TestAClientCertificateGoesToItsTarget(t *testing.T) {
	url, authorities := certificateEcho(t)
	chain, key := newCertificate(t, "shop")
	conn := core.Of(newClient(t, assent.Options{Targets: []assent.Target{{Origin: url, PathPrefix: "/v1", Certificate: &assent.TargetCertificate{
		Chain: assent.SecretText(string(chain)), PrivateKey: assent.SecretText(string(key)), Authorities: authorities,
	}}}}))
	equal(t, conn.Call(t.Context(), core.Call{URL: url + "/v1"}).Body, "shop")
	equal(t, conn.Call(t.Context(), core.Call{URL: url + "/v2"}).NotSent, true)
}

func TestARedirectIsSignedOnlyOnItsOwnRoute(t *testing.T) {
	keys := assent.SecretText(`{"keys":[{"kty":"oct","kid":"k","sub":"shop","k":"` + strings.Repeat("A", 43) + `"}]}`)
	conn := core.Of(newClient(t, assent.Options{SigningKeys: keys}))
	isSigned := func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("Assent-Signature") != "") }
	for to, want := range map[string]string{"/pay/": "true", "/refund": "false", serve(t, isSigned) + "/pay": "false"} {
		s := newService(t, map[string]http.HandlerFunc{"/pay": reply(307, "", "Location", to), "/pay/": isSigned, "/refund": isSigned})
		equal(t, conn.Call(t.Context(), core.Call{Branch: step, URL: s.url + "/pay"}).Body, want)
	}
}

func TestAnErrorSaysWhetherARedirectCameFirst(t *testing.T) {
	conn := core.Of(newClient(t, assent.Options{}))
	moved := via(303, reply(404, ""))
	s := newService(t, map[string]http.HandlerFunc{"/pay": moved, "/moved": moved})
	for path, indirect := range map[string]bool{"/pay": true, "/moved": false} {
		got := conn.Call(t.Context(), core.Call{Branch: step, URL: s.url + path})
		equal(t, got.ErrorKind, "http_404")
		equal(t, got.Indirect, indirect)
	}
}
