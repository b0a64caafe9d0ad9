package assent

import (
	"errors"
	"net/http"

	"assent.example/assent/internal/core"
)

// Respond writes a branch's response: 200 for nil, 409 for a failure (see [IsFailure]), 425 for
// [ErrOngoing], and otherwise 500, which the cluster retries. The body has the error's text.
func Respond(w http.ResponseWriter, err error) {
	switch {
	case err == nil:
		core.WriteFields(w, http.StatusOK, map[string]string{"dtm_result": "SUCCESS"})
	case IsFailure(err):
		core.WriteFields(w, http.StatusConflict, map[string]string{"dtm_result": "FAILURE", "message": core.WithoutReservedWords(err.Error())})
	case errors.Is(err, ErrOngoing):
		core.WriteFields(w, http.StatusTooEarly, map[string]string{"dtm_result": "ONGOING", "message": core.WithoutReservedWords(err.Error())})
	case errors.Is(err, ErrFailure) && !errors.Is(err, ErrOutcomeUnknown):
		respondError(w, http.StatusInternalServerError, core.MixedRefusal+err.Error())
	default:
		respondError(w, http.StatusInternalServerError, err.Error())
	}
}

func respondError(w http.ResponseWriter, status int, message string) {
	core.WriteFields(w, status, map[string]string{"message": core.WithoutReservedWords(message)})
}
