// Seal encrypts standard input as k3s does its value below /bootstrap, for the stand-in for k3s.
//
//	seal close PASSWORD
//	seal open PASSWORD
package main

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// The nonce precedes the ciphertext.
func cipherOf(password, salt string) cipher.AEAD {
	key := must(pbkdf2.Key(sha1.New, password, []byte(salt), 4096, 32))
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(key))))
}

func main() {
	verb, password, input := os.Args[1], os.Args[2], must(io.ReadAll(os.Stdin))
	if verb == "close" {
		salt := rand.Text()
		fmt.Print(salt, ":", base64.StdEncoding.EncodeToString(cipherOf(password, salt).Seal(nil, nil, input, nil)))
		return
	}
	salt, sealed, _ := strings.Cut(strings.TrimSpace(string(input)), ":")
	fmt.Print(string(must(cipherOf(password, salt).Open(nil, nil, must(base64.StdEncoding.DecodeString(sealed)), nil))))
}
