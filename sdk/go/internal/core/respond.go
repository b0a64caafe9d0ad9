package core

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
)

// MixedRefusal goes before the text of a refusal that is joined with another error. The advice comes first, because
// "assent stuck" shows only about 60 characters.
const MixedRefusal = `a joined error. To refuse, return assent.Fail("%w", err). It is retried, because its other part may hide an effect: `

var reservedWords = strings.NewReplacer("FAILURE", "failure", "ONGOING", "ongoing")

// WithoutReservedWords keeps the cluster from taking a message for a result (docs/internals/protocol.md §4.4).
func WithoutReservedWords(text string) string { return reservedWords.Replace(text) }

// WriteRefusal responds with a failure.
func WriteRefusal(w http.ResponseWriter, refusal error) {
	WriteFields(w, http.StatusConflict, map[string]string{"dtm_result": "FAILURE", "message": WithoutReservedWords(refusal.Error())})
}

// MessageIn reads what [WriteRefusal] has written. It returns any other body as it is.
func MessageIn(body string) string {
	var stated struct {
		Result  string  `json:"dtm_result"`
		Message *string `json:"message"`
	}
	if json.Unmarshal([]byte(body), &stated) == nil && stated.Result == "FAILURE" && stated.Message != nil {
		return *stated.Message
	}
	return body
}

// WriteFields responds with a JSON object.
func WriteFields(w http.ResponseWriter, status int, fields map[string]string) {
	body, _ := Marshal(fields) // Strings cannot fail.
	WriteJSON(w, status, body)
}

// WriteJSON ignores a failed write, after which the caller retries.
func WriteJSON(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	addVerdict(w.Header(), status)
	w.WriteHeader(status)
	_, _ = w.Write(body)
}

// addVerdict binds a receipt to the status that the handler has chosen.
func addVerdict(header http.Header, status int) {
	if header.Get(ReceiptHeader) == "" {
		return
	}
	verdict := Unknown
	switch {
	case status < http.StatusMultipleChoices:
		verdict = Success
	case status == http.StatusConflict:
		verdict = Failure
	case status == http.StatusTooEarly:
		verdict = Ongoing
	}
	header.Set(VerdictHeader, verdict.Word())
}

// WriteError responds with an error that is no result.
func WriteError(w http.ResponseWriter, status int, message string) {
	WriteFields(w, status, map[string]string{"message": WithoutReservedWords(message)})
}

// HandlerOptions are what the values of assent.HandlerOption set.
type HandlerOptions struct {
	BodyBytesMax int64
	Logger       *slog.Logger
}
