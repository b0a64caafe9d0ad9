package assent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// dtm's prefix for a branch's response or error.
const resultHint = "your http/grpc result should be specified as in:"

var (
	// The codes whose outcome is none (docs/reference/errors.md). A response without one may be a proxy's.
	notDoneCodes = []string{"RECEIVE_TIMEOUT", "NO_LEADER", "OVERLOADED", "NO_SPACE", "DRAINING", "STARTING", "RECOVERING", "QUARANTINED", "READ_TIMEOUT", "START_PENDING"}
	endedCodes   = []string{"ALREADY_SUCCEEDED", "ALREADY_ROLLED_BACK", "ALREADY_FAILED"}
	unknownGID   = regexp.MustCompile(`(?s)^no TransGlobal with gid: .* found$`)
	failureWord  = regexp.MustCompile(`(?:^|:?\s+)FAILURE($| \()`)
)

// errorOf interprets a response of the cluster that is not 200 (docs/internals/protocol.md §1.2).
func errorOf(status int, code string, body []byte) *Error {
	var fields struct{ Message, Detail, Code, Outcome string }
	_ = json.Unmarshal(body, &fields) // A proxy's page has none of them.
	e := &Error{Status: status, Code: cmp.Or(fields.Code, code), Message: fields.Message, outcome: fields.Outcome}
	switch {
	case fields.Message == "":
		e.Message = strings.TrimSuffix(fmt.Sprintf("answered %d: %s", status, cut(string(body), shownBytesMax)), ": ")
	case fields.Detail == "":
	case fields.Message == "ONGOING" || strings.HasPrefix(fields.Message, resultHint):
		e.Message = fields.Detail
	default:
		e.Message += " (" + fields.Detail + ")"
	}
	switch status {
	case http.StatusTooEarly:
		e.kind, e.unknown = ErrOngoing, true
	case http.StatusConflict:
		e.kind, e.Message = ErrRefused, failureWord.ReplaceAllString(e.Message, "$1")
		if e.Code == "GID_TAKEN" {
			e.kind = ErrGIDTaken
		}
	case http.StatusTooManyRequests:
		e.kind = ErrUnavailable
	case http.StatusRequestTimeout, http.StatusServiceUnavailable:
		e.kind, e.unknown = ErrUnavailable, !slices.Contains(notDoneCodes, e.Code)
	case http.StatusBadGateway, http.StatusGatewayTimeout, 520, 521, 522, 523, 524: // The last five are Cloudflare's.
		e.kind, e.unknown = ErrUnavailable, true
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusRequestHeaderFieldsTooLarge:
		e.kind = ErrInvalidRequest
	default:
		switch {
		// With 404, the code means that there is no such route. Without the header, it may be a proxy's.
		case status == http.StatusInternalServerError && (code != "" && e.Code == "NOT_FOUND" || unknownGID.MatchString(fields.Message)):
			e.kind = ErrNotFound
		case status == http.StatusInternalServerError && slices.Contains(endedCodes, e.Code):
			e.kind, e.unknown = ErrAlreadyEnded, e.Code != "ALREADY_ROLLED_BACK"
		case e.Code == "POSITIONAL_GID_EXISTS":
			e.unknown = true // An earlier attempt of the call has started a transaction under another gid.
		case e.Code == "KEY_HELD":
			e.kind = ErrKeyHeld
		case code == "INVALID_REQUEST":
			e.kind = ErrInvalidRequest
		default:
			e.unknown = status < 300 || status >= 500
		}
	}
	return e
}

func malformed(why string) *Error {
	return &Error{Status: http.StatusOK, Message: "the response is not the cluster's: " + why, unknown: true}
}
