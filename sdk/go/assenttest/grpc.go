package assenttest

// Calls a gRPC server as the http.Handler that it also is, so that this package needs no gRPC library.

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
)

// The codes OK, Aborted and FailedPrecondition.
var statusOfGRPC = map[string]int{"0": http.StatusOK, "10": http.StatusConflict, "9": http.StatusTooEarly}

func grpcFrame(payload any) ([]byte, error) {
	message, isBytes := payload.([]byte)
	if !isBytes && payload != nil {
		return nil, fmt.Errorf("with GRPC it is the result of proto.Marshal, got a %T", payload)
	}
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...), nil
}

// serveGRPC returns the HTTP status that means the same, and the error's text.
func serveGRPC(server http.Handler, response *httptest.ResponseRecorder, request *http.Request, branch url.Values) (status int, text string) {
	request.Proto, request.ProtoMajor, request.ProtoMinor = "HTTP/2.0", 2, 0
	request.Header.Set("Content-Type", "application/grpc")
	for name := range branch {
		request.Header.Set("dtm-"+name, branch.Get(name))
	}
	server.ServeHTTP(response, request)
	status, isResult := statusOfGRPC[response.Header().Get("Grpc-Status")]
	if !isResult {
		status = http.StatusInternalServerError
	}
	return status, response.Header().Get("Grpc-Message")
}
