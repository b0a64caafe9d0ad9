package assent

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

const (
	// A node returns this header as it came. dtm does not.
	gidHeader = "Assent-Gid"
	// A gid of 128 characters fits. A longer one is invalid, and the node must get the chance to say so.
	gidHeaderBytesMax = 2048
)

// askedGID returns the gid in a request's query or body, or "". It reads no further than to that field.
func askedGID(u *url.URL, body []byte) string {
	if body == nil {
		return u.Query().Get("gid")
	}
	fields := json.NewDecoder(bytes.NewReader(body))
	_, err := fields.Token()
	for err == nil && fields.More() {
		if name, _ := fields.Token(); name == "gid" {
			var gid string
			_ = fields.Decode(&gid) // The node rejects anything but a string.
			return gid
		}
		err = fields.Decode(&json.RawMessage{})
	}
	return ""
}

func nameGID(header http.Header, gid string) {
	if value := url.PathEscape(gid); value != "" && len(value) <= gidHeaderBytesMax {
		header.Set(gidHeader, value)
	}
}

// checkEchoedGID detects a response that belongs to another request, as from a proxy that caches or mixes up
// responses.
func checkEchoedGID(asked string, header http.Header) *Error {
	echoed := header.Get(gidHeader)
	if named, err := url.PathUnescape(echoed); err == nil {
		echoed = named
	}
	if echoed == "" || echoed == asked {
		return nil
	}
	return otherGID(asked, echoed)
}

// checkRecordGID checks the record in the response to a query, which dtm has too.
func checkRecordGID(asked string, body []byte) *Error {
	var reply struct{ Transaction struct{ GID string } }
	_ = json.Unmarshal(body, &reply) // The caller reports a malformed body.
	if named := reply.Transaction.GID; named != "" && named != asked {
		return otherGID(asked, named)
	}
	return nil
}

func otherGID(asked, named string) *Error {
	request := "the gid " + asked
	if asked == "" {
		request = "no gid"
	}
	message := fmt.Sprintf("the response is for the gid %s, but the request was for %s", cut(named, shownBytesMax), request)
	return &Error{Status: http.StatusOK, Message: message, unknown: true}
}
