package exchange

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const codingsMax = 4

// foreign matches the compressions and ciphers that the standard library cannot undo.
var foreign = regexp.MustCompile(`^br$|zstd|compress|lz|snappy|xz|zip|zlib|brotli|sdch|^dc[bz]$|^aes|^exi$`)

// decode decompresses a body. No compression is requested, but some services compress anyway, and
// many put other values into Content-Encoding. Bytes that may hide a refusal are never returned.
func decode(body []byte, codings string, bytesMax int64) ([]byte, bool) {
	labels := strings.Fields(strings.ReplaceAll(strings.ToLower(codings), ",", " "))
	ok := len(labels) <= codingsMax
	previous := ""
	for _, label := range slices.Backward(labels) {
		// A proxy may repeat the header without compressing again.
		if ok && len(body) > 0 && (label != previous || isGzip(body)) {
			body, ok = undo(body, label, bytesMax)
		}
		previous = label
	}
	return body, ok
}

func undo(body []byte, label string, bytesMax int64) ([]byte, bool) {
	unpack := func(reader io.Reader, err error) ([]byte, bool) {
		if err != nil {
			return nil, false
		}
		plain, err := io.ReadAll(io.LimitReader(reader, bytesMax+1))
		return plain, err == nil && int64(len(plain)) <= bytesMax
	}
	switch {
	case label == "gzip", label == "x-gzip", isGzip(body):
		return unpack(gzip.NewReader(bytes.NewReader(body)))
	case label == "deflate":
		if plain, ok := unpack(zlib.NewReader(bytes.NewReader(body))); ok {
			return plain, true
		}
		if isText(body) {
			return body, true
		}
		return unpack(flate.NewReader(bytes.NewReader(body)), nil)
	}
	return body, !foreign.MatchString(label) || isText(body)
}

func isGzip(body []byte) bool { return bytes.HasPrefix(body, []byte{0x1f, 0x8b}) }

// isText tells that a label is wrong.
func isText(body []byte) bool {
	return utf8.Valid(body) && !slices.ContainsFunc(body, func(c byte) bool { return c < '\t' || c > '\r' && c < ' ' })
}
