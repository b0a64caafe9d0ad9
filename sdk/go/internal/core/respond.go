package core

import (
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

// WriteFields responds with a JSON object.
func WriteFields(w http.ResponseWriter, status int, fields map[string]string) {
	body, _ := Marshal(fields) // Strings cannot fail.
	WriteJSON(w, status, body)
}

// WriteJSON ignores a failed write, after which the caller retries.
func WriteJSON(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(body)
}
