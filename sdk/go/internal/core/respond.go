package core

import (
	"net/http"
	"strings"
)

// MixedRefusal goes before the text of such an error, so that it survives truncation.
const MixedRefusal = `assent.Fail joined with another error, which may hide an effect, so it is retried. To refuse, return assent.Fail("%w", err): `

var reservedWords = strings.NewReplacer("FAILURE", "failure", "ONGOING", "ongoing")

// WithoutReservedWords keeps the cluster from taking a message for a result (docs/protocol.md §4.4).
func WithoutReservedWords(text string) string { return reservedWords.Replace(text) }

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
