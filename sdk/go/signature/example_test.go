package signature_test

import (
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"assent.example/assent/signature"
)

func Example() {
	verifier, err := signature.NewVerifier(signature.Options{
		Keys:     signature.Keys{URLs: []string{"https://assent:36789/v1/signing-keys"}},
		Audience: []string{"https://bank.internal"},
		Callers:  []string{"shop"},
	})
	if err != nil {
		log.Fatal(err)
	}
	handler := verifier.Middleware(http.NewServeMux())

	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest("POST", "/refund", nil))
	fmt.Println(w.Code, w.Body)
	// Output: 401 {"code":"SIGNATURE_REJECTED","message":"the call has no Assent-Signature"}
}
