package assent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"assent.example/assent/internal/core"
	"assent.example/assent/internal/exchange"
	"assent.example/assent/internal/jws"
	"assent.example/assent/internal/targets"
	"assent.example/assent/internal/verdict"
)

const (
	redirectsMax = 10
	// Far above what can be recorded. It bounds the memory that one response takes.
	serviceResponseBytesMax = 16 << 20

	noReceipt = " without the required receipt (the header Assent-Barrier), so it may come from an error handler or a login page"
	denied    = " as a success, although its handler gave none (the header Assent-Verdict). A middleware or a gateway has changed the response"
)

var redirects = []int{301, 302, 303, 307, 308}

func (c conn) Call(ctx context.Context, call core.Call) core.Response {
	rule, err := verdict.RuleOf(call)
	if err != nil {
		return core.Response{Detail: "was not sent, because " + err.Error(), NotSent: true, ErrorKind: "invalid_call"}
	}
	answer, lost := c.call(ctx, call, nil, redirectsMax)
	if lost != nil {
		return core.Response{Detail: lost.Reason, NotSent: lost.NotSent, ErrorKind: lost.Kind, Indirect: lost.Indirect}
	}
	if answer.repeated {
		rule = rule.ForRepeat()
	}
	response := core.Response{
		Verdict:    verdict.OfStep(answer.Response, rule),
		Status:     answer.Status,
		Body:       strings.ToValidUTF8(answer.Text, "\ufffd"),
		RetryAfter: verdict.RetryAfter(answer.retryAfter, time.Now()),
		Receipt:    answer.receipt,
	}
	if response.Verdict == core.Unknown {
		response.Detail = answered(answer.Response, verdict.Doubt(answer.Response, rule))
		response.ErrorKind, response.Indirect = fmt.Sprintf("http_%d", answer.Status), answer.Redirect != nil || answer.repeated
		if answer.Status == http.StatusOK {
			response.ErrorKind = "bad_answer"
		}
	} else if doubt := answer.doubtOfReceipt(call, response.Verdict); doubt != "" {
		// The service may have acted, whatever the status says.
		response.ErrorKind, response.Indirect = "bad_answer", answer.Redirect != nil || answer.repeated
		if !call.ReadOnly && answer.isBareSuccess(response.Verdict) {
			response.ErrorKind = "no_receipt"
		}
		response.Verdict, response.Detail = core.Unknown, answered(answer.Response, doubt)
	}
	return response
}

// tryEvidence is what the attempts of one try have shown.
type tryEvidence struct {
	// isUnsent says that the last attempt has provably not left this process.
	isUnsent bool
	// hasHandler says that an attempt has got a verdict, which only the handlers of Assent's SDKs send.
	hasHandler bool
}

// callBranch makes one attempt of a try, and updates evidence.
func (c *Client) callBranch(ctx context.Context, call core.Call, evidence *tryEvidence) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, c.options.CallTimeout)
	defer cancel()
	// A service with dtm's client registers its nested branches there.
	answer, lost := c.call(limited, call, url.Values{"dtm": {c.endpoints[c.current.Load()]}}, 0)
	evidence.isUnsent = lost != nil && lost.NotSent
	evidence.hasHandler = evidence.hasHandler || lost == nil && core.DeniesSuccess(answer.verdict)
	// Without the query and the user, which may be secrets.
	shown := "the URL"
	if u, ok := exchange.ParseURL(nil, call.URL); ok {
		shown = exchange.Origin(u) + u.EscapedPath()
	}
	switch {
	case lost != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("%w: %s: %w", ErrOutcomeUnknown, shown, ctx.Err())
	case lost != nil:
		return nil, fmt.Errorf("%w: %s %s", ErrOutcomeUnknown, shown, lost.Reason)
	}
	result := verdict.OfStep(answer.Response, verdict.Rule{})
	if doubt := answer.doubtOfReceipt(call, result); doubt != "" {
		err := fmt.Errorf("%w: %s %s", ErrOutcomeUnknown, shown, answered(answer.Response, doubt))
		if answer.isBareSuccess(result) {
			return nil, fmt.Errorf("%w. %s", err, core.NoReceiptFixes)
		}
		return nil, err
	}
	switch text := answered(answer.Response, ""); result {
	case core.Success:
		return []byte(answer.Text), nil
	case core.Failure:
		return nil, Fail("%s %s", shown, text)
	case core.Ongoing:
		return nil, fmt.Errorf("%w: %s %s (%w)", ErrOngoing, shown, text, ErrOutcomeUnknown)
	default:
		return nil, fmt.Errorf("%w: %s %s", ErrOutcomeUnknown, shown, text)
	}
}

func answered(response verdict.Response, doubt string) string {
	text := fmt.Sprintf("answered %d%s", response.Status, doubt)
	if body := verdict.Trim(response.Text); body != "" {
		text += ": " + cut(body, 1024)
	}
	return text
}

// A serviceAnswer has none of the secrets that its call was sent with.
type serviceAnswer struct {
	verdict.Response
	retryAfter string
	receipt    string
	verdict    string
	repeated   bool
}

// doubtOfReceipt says why the result does not count, or is empty.
func (a *serviceAnswer) doubtOfReceipt(call core.Call, result core.Verdict) string {
	switch {
	case !call.RequireReceipt || result != core.Success && result != core.Failure:
		return ""
	case !core.IsReceipt(a.receipt):
		return noReceipt
	case result == core.Success && core.DeniesSuccess(a.verdict):
		return denied
	}
	return ""
}

// isBareSuccess reports whether the service may have no barrier, and so may execute every retry.
func (a *serviceAnswer) isBareSuccess(result core.Verdict) bool {
	return result == core.Success && !core.IsReceipt(a.receipt)
}

// call sends a request as the cluster would.
func (c *Client) call(ctx context.Context, call core.Call, query url.Values, redirectsMax int) (*serviceAnswer, *exchange.Error) {
	first, ok := branchURL(call, query)
	if !ok {
		return nil, &exchange.Error{Reason: "was not sent, because its URL is no HTTP URL", NotSent: true, Kind: "invalid_call"}
	}
	method, to, body, own := cmp.Or(call.Method, http.MethodPost), first, call.Body, http.Header{}
	for name, value := range call.Header {
		own.Set(name, value)
	}
	conn{c}.Trace(ctx).AddTo(own)
	credential, withheld := c.targets.Choose(first, own)
	var grant *targets.Grant
	if credential != nil {
		var err error
		if grant, err = credential.Grant(ctx); err != nil {
			return nil, &exchange.Error{Reason: "no access token, so nothing was sent: " + err.Error(), NotSent: true, Kind: "no_access_token"}
		}
	}
	answer := &serviceAnswer{}
	covered, leftOrigin := grant != nil, false
	for count := 0; ; count++ {
		client, header := c.services, maps.Clone(own)
		if covered {
			client = grant.Client
			maps.Copy(header, grant.Header)
		}
		// Another origin could redirect the call to any service, and behind a gateway so could another path.
		if c.signer != nil && !leftOrigin && exchange.SamePath(first, to) {
			header.Set(jws.Header, c.signer.Get().Sign(call.Branch, exchange.Origin(to), method, to.RequestURI(), body, time.Now()))
		}
		response, lost := exchange.Do(ctx, client, exchange.Request{Method: method, URL: to, Header: header, Body: body, BytesMax: serviceResponseBytesMax})
		if lost != nil {
			return nil, &exchange.Error{Reason: "got no answer: " + grant.Redact(lost.Reason, false), NotSent: lost.NotSent && count == 0, Kind: lost.Kind, Indirect: count > 0}
		}
		indirect := count > 0 || response.Repeated
		if covered {
			grant.Observe(to, response)
		}
		// Missing or rejected credentials say nothing about earlier attempts.
		if response.Status == http.StatusUnauthorized && covered {
			return nil, &exchange.Error{Reason: "answered 401; the credentials were not accepted", Kind: "http_401", Indirect: indirect}
		}
		if response.Status == http.StatusUnauthorized && withheld != "" {
			return nil, &exchange.Error{Reason: "answered 401; the credentials were withheld, because " + withheld, Kind: "http_401", Indirect: indirect}
		}
		answer.repeated = answer.repeated || response.Repeated
		location := response.Header.Get("Location")
		next, ok := exchange.ParseURL(to, location)
		if !ok || location == "" || count == redirectsMax || !slices.Contains(redirects, response.Status) {
			answer.Status, answer.Text, answer.Unreadable = response.Status, grant.Redact(string(response.Body), response.Status < http.StatusMultipleChoices), response.Unreadable
			answer.retryAfter, answer.receipt = response.Header.Get("Retry-After"), response.Header.Get(core.ReceiptHeader)
			answer.verdict = response.Header.Get(core.VerdictHeader)
			if core.IsReceipt(answer.receipt) {
				c.provenRoutes.add(call.URL)
			}
			return answer, nil
		}
		leftOrigin = leftOrigin || exchange.Origin(next) != exchange.Origin(first)
		// Any header may be a credential.
		if !strings.EqualFold(to.Hostname(), next.Hostname()) || to.Scheme == "https" && next.Scheme == "http" {
			own = http.Header{}
		}
		if chosen, _ := c.targets.Choose(next, own); covered && chosen != credential {
			covered, withheld = false, "a redirect left their prefix"
		}
		answer.Redirect = &verdict.Redirect{From: first, To: next, LostBody: answer.Redirect != nil && answer.Redirect.LostBody}
		if response.Status < http.StatusTemporaryRedirect {
			method, body, answer.Redirect.LostBody = http.MethodGet, nil, true
		}
		to = next
	}
}

func branchURL(call core.Call, more url.Values) (*url.URL, bool) {
	u, ok := exchange.ParseURL(nil, call.URL)
	if !ok || call.Provider {
		return u, ok
	}
	b := call.Branch
	query := url.Values{"gid": {b.GID}, "trans_type": {b.TransType}, "branch_id": {b.BranchID}, "op": {b.Op}}
	maps.Copy(query, more)
	for name, value := range call.BarrierHints {
		query.Set(name, value)
	}
	if u.RawQuery != "" {
		u.RawQuery += "&"
	}
	u.RawQuery += query.Encode()
	return u, true
}
