package assent

import (
	"unicode/utf8"

	"assent.example/assent/internal/core"
)

// payloadText leaves bytes as they are, and encodes anything else as JSON. Nil is null, so that a branch
// is always called by POST.
func payloadText(field string, payload any) (string, error) {
	if data, isBytes := payload.([]byte); isBytes {
		return string(data), nil
	}
	data, err := core.EncodeValue(payload)
	if err != nil {
		return "", usagef("%s cannot be sent as JSON: %v", field, err)
	}
	if !utf8.Valid(data) {
		return "", usagef("%s is not UTF-8", field)
	}
	return string(data), nil
}

// A wirePayload has any bytes, such as a protobuf message.
type wirePayload string

func (p wirePayload) isText() bool { return utf8.ValidString(string(p)) }

// MarshalJSON writes an object for bytes that a JSON string would change. dtm rejects that object.
func (p wirePayload) MarshalJSON() ([]byte, error) {
	if p.isText() {
		return core.Marshal(string(p))
	}
	return core.Marshal(map[string][]byte{"base64": []byte(p)})
}
