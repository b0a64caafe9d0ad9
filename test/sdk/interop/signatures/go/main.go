// Verifies signed calls with golang-jwt. ../../signatures.ts describes the input and the output.
package main

import (
	"bufio"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/MicahParks/keyfunc/v3"
	"github.com/golang-jwt/jwt/v5"
)

func verdict(keys jwt.Keyfunc, token, origin, method, path, body string) string {
	claims := jwt.MapClaims{}
	_, err := jwt.ParseWithClaims(token, claims, keys,
		jwt.WithValidMethods([]string{os.Args[1]}), jwt.WithAudience(origin), jwt.WithExpirationRequired())
	digest := sha256.Sum256([]byte(body))
	if err != nil || claims["method"] != method || claims["path"] != path ||
		claims["body_sha256"] != base64.RawURLEncoding.EncodeToString(digest[:]) {
		return "rejected"
	}
	return fmt.Sprintf("%s %s %s", claims["gid"], claims["branch_id"], claims["op"])
}

func main() {
	jwks, err := os.ReadFile(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	keys, err := keyfunc.NewJWKSetJSON(jwks)
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		call := strings.SplitN(lines.Text(), " ", 5)
		fmt.Println(verdict(keys.Keyfunc, call[0], call[1], call[2], call[3], call[4]))
	}
}
