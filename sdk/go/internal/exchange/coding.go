package exchange

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"io"
	"regexp"
	"slices"
	"strings"
)

const codingsMax = 4

// noCoding matches what services put into Content-Encoding although it changes no byte of ASCII.
var noCoding = regexp.MustCompile(`^(identity|none|binary|[78]bit|utf-?8|(us-)?ascii|latin-?1|iso-?8859-\d+|(windows-|cp)125\d|gbk|gb2312|gb18030|big5|shift_jis|euc-(jp|kr))$`)

// notASCII matches a Content-Type with a character set in which ASCII has other bytes.
var notASCII = regexp.MustCompile(`(?i)charset\s*=\s*"?(?:utf-?(?:7|16|32)|ucs-?[24]|unicode|iso-10646|ebcdic|(?:ibm|cp)-?0*(?:37|500|1047|114\d))`)

// decode decompresses a body as its header says. No compression is requested, but some services
// compress anyway. Bytes that may still be compressed are never returned, and neither is text in
// which the words of a result would not be found.
func decode(body []byte, header, contentType string, bytesMax int64) ([]byte, bool) {
	if len(body) > 0 && notASCII.MatchString(contentType) {
		return nil, false
	}
	labels := strings.Fields(strings.ReplaceAll(strings.ToLower(header), ",", " "))
	if len(body) == 0 || len(labels) == 0 {
		return body, true
	}
	codings := slices.DeleteFunc(labels, noCoding.MatchString)
	ok := len(codings) <= codingsMax
	for _, coding := range slices.Backward(codings) {
		if ok {
			body, ok = undo(body, coding, bytesMax)
		}
	}
	return body, ok && !bytes.HasPrefix(body, []byte{0x1f, 0x8b})
}

func undo(body []byte, coding string, bytesMax int64) ([]byte, bool) {
	unpack := func(reader io.Reader, err error) ([]byte, bool) {
		if err != nil {
			return nil, false
		}
		plain, err := io.ReadAll(io.LimitReader(reader, bytesMax+1))
		return plain, err == nil && int64(len(plain)) <= bytesMax
	}
	switch coding {
	case "gzip", "x-gzip":
		return unpack(gzip.NewReader(bytes.NewReader(body)))
	case "deflate":
		return unpack(zlib.NewReader(bytes.NewReader(body)))
	}
	return nil, false
}
