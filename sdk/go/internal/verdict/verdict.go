// Package verdict says what a service's response means (docs/internals/protocol.md §4.4). It is pure.
package verdict

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"assent.example/assent/internal/core"
	"assent.example/assent/internal/exchange"
)

const (
	searchedBytesMax = 4096
	// So that one wrong response does not hold a step for days.
	retryAfterMax = time.Hour

	failure = "FAILURE"
	ongoing = "ONGOING"
)

// A Response is the last one of a call.
type Response struct {
	Status int
	Text   string
	// Unreadable says that the body is too large, or cannot be decoded.
	Unreadable bool
	// Redirect is nil if the first address has responded.
	Redirect *Redirect
}

// A Redirect is how a call came to the address that responded.
type Redirect struct {
	From, To *url.URL
	// LostBody says that the call became a GET.
	LostBody bool
}

var (
	stated         = regexp.MustCompile(`(?s)^\{.*?"dtm_result"\s*:\s*"(SUCCESS|FAILURE|ONGOING)"`)
	statedOngoing  = regexp.MustCompile(`"dtm_result\\?"\s*:\s*\\?"ONGOING\\?"`)
	statedFailure  = regexp.MustCompile(`"dtm_result\\?"\s*:\s*\\?"FAILURE\\?"`)
	statedAsField  = regexp.MustCompile(`[^\\]"dtm_result"\s*:\s*"(FAILURE|ONGOING)"`)
	lastWord       = regexp.MustCompile(`(?:^|[\s\v\p{Z}:])(FAILURE|ONGOING)$`)
	lastQuotedWord = regexp.MustCompile(`(?:^"?|[\s\v\p{Z}:])(FAILURE|ONGOING)"?$`)
	lastOfMessage  = regexp.MustCompile(`(?s)^\{.*?"(?:message|error)"\s*:\s*"(?:(?:[^"\\]|\\.)*[ :])?(FAILURE|ONGOING)"`)
	htmlPage       = regexp.MustCompile(`(?is)^(?:(?:<.*)?<(?:!doctype html|html)|<(?:head|body|meta|script|form))[\s>]`)
	serviceBody    = regexp.MustCompile(`^(?:$|[{\[]|(?:null|SUCCESS|FAILURE|ONGOING)$)`)
)

// OfStep judges the response to a workflow's step.
func OfStep(response Response, rule Rule) core.Verdict {
	if rule.provider {
		return ofProvider(response, rule)
	}
	status, body := response.Status, Trim(response.Text)
	// The service has not looked at the call.
	if status == http.StatusUnauthorized && strings.Contains(body, `"SIGNATURE_REJECTED"`) {
		return core.Unknown
	}
	refused := status == http.StatusConflict || rule.refuses(status, body)
	// What cannot be read may state another result.
	if response.Unreadable && (refused || status != http.StatusTooEarly) {
		return core.Unknown
	}
	if response.Redirect != nil && !rule.trustAnyPage && !isOfService(response.Redirect, body) {
		return core.Unknown
	}
	var word string
	if isOK(status) || refused {
		word = statedIn(body)
	} else {
		word = wordInError(status, body)
	}
	switch {
	case word == ongoing:
		return core.Ongoing
	case refused:
		return core.Failure
	case status == http.StatusTooEarly:
		return core.Ongoing
	case word == failure && rule.pivot && isOK(status) && !isExplicitFailure(body):
		return core.Unknown
	case word == failure:
		return core.Failure
	case isOK(status) && (rule.trustAnyPage || !isPage(body)):
		return core.Success
	}
	return core.Unknown
}

func ofProvider(response Response, rule Rule) core.Verdict {
	body := Trim(response.Text)
	switch {
	case response.Unreadable, response.Redirect != nil && response.Redirect.LostBody:
		return core.Unknown
	case rule.refuses(response.Status, body):
		return core.Failure
	case !isOK(response.Status) || isPage(body):
		return core.Unknown
	case rule.field == nil:
		return core.Success
	}
	return rule.field.verdict(body)
}

// Doubt says why a status that looks like a result is none.
func Doubt(response Response, rule Rule) string {
	switch {
	case response.Unreadable:
		return " with a body that is too large or cannot be decompressed"
	case response.Redirect != nil:
		return " after a redirect"
	case slices.Contains(rule.firstOnly, response.Status):
		return `, which refuses only a first attempt, and this may be a repeat (if the provider has declined it, record that with "assent txn resolve")`
	case response.Status >= 300:
		return ""
	case rule.pivot && !rule.provider && strings.Contains(response.Text, failure):
		return " with the word FAILURE outside of dtm_result, which does not refuse a pivot"
	case rule.field == nil:
		return " with an HTML page, like a login page"
	}
	return " without a listed value at " + rule.field.Path
}

// isExplicitFailure excludes every form that could be a customer's text beside a payment that stands.
func isExplicitFailure(body string) bool {
	value, _ := valueAt(body, "/dtm_result")
	return value == failure || body == failure || body == strconv.Quote(failure)
}

// statedIn ignores a word in the data of a success. It counts only in the forms that state a result.
func statedIn(body string) string {
	if !strings.Contains(body, failure) && !strings.Contains(body, ongoing) {
		return ""
	}
	if (body[0] == '{' || body[0] == '[') && json.Valid([]byte(body)) {
		switch value, _ := valueAt(body, "/dtm_result"); value {
		case "SUCCESS":
			return ""
		case failure, ongoing:
			return value.(string)
		}
		// In a string, such as a user's text that the service echoes, the quotes are escaped.
		return group(statedAsField, body)
	}
	switch {
	case statedOngoing.MatchString(body):
		return ongoing
	case statedFailure.MatchString(body):
		return failure
	}
	return group(lastQuotedWord, body)
}

// wordInError accepts only the forms that services use, because an error page may be a gateway's.
func wordInError(status int, body string) string {
	if word := group(stated, beginning(body)); word != "" {
		return word
	}
	if status != http.StatusInternalServerError && status != http.StatusBadRequest || strings.HasPrefix(body, "<") {
		return ""
	}
	if word := group(lastOfMessage, beginning(body)); word != "" {
		return word
	}
	return group(lastWord, body)
}

// isOfService tells the service's response after a redirect from a login page.
func isOfService(redirect *Redirect, body string) bool {
	if stated.MatchString(beginning(body)) {
		return true
	}
	if redirect.LostBody || strings.HasPrefix(body, "<") {
		return false
	}
	from, to := redirect.From.Query(), redirect.To.Query()
	keptIDs := from.Get("gid") == to.Get("gid") && from.Get("branch_id") == to.Get("branch_id") && from.Get("op") == to.Get("op")
	return keptIDs && exchange.SamePath(redirect.From, redirect.To) || serviceBody.MatchString(body)
}

// RetryAfter reads the header of that name. It returns 0 if that is missing or invalid.
func RetryAfter(header string, now time.Time) time.Duration {
	header = strings.TrimSpace(header)
	if header != "" && strings.Trim(header, "0123456789") == "" {
		// An overflow yields the largest value.
		seconds, _ := strconv.ParseInt(header, 10, 32)
		return min(time.Duration(seconds)*time.Second, retryAfterMax)
	}
	date, err := http.ParseTime(header)
	if err != nil {
		return 0
	}
	return max(0, min(date.Sub(now), retryAfterMax))
}

// Trim removes white space and byte order marks from both ends.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
}

func isOK(status int) bool         { return status >= 200 && status < 300 }
func isPage(body string) bool      { return htmlPage.MatchString(beginning(body)) }
func beginning(body string) string { return body[:min(len(body), searchedBytesMax)] }

func group(pattern *regexp.Regexp, text string) string {
	if match := pattern.FindStringSubmatch(text); match != nil {
		return match[1]
	}
	return ""
}
