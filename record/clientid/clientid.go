// Package clientid maps textual client order ids to the exchange's numeric ones.
//
// A decimal number maps to itself, unless it collides with an encoded short text. A short text
// is encoded letter by letter, and any other text is hashed. So every gateway finds the same
// order. record.OrderNamed maps a hash back to its text.
package clientid

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
)

// The top two bits identify the encoding. Clients count from 1, so their numbers do not collide.
const (
	madeFrom  = 3 << 62
	fromHash  = 2 << 62
	fromShort = 3 << 62
)

// shortMax is how many letters fit into a number, of letterBits each.
const (
	shortMax   = 10
	letterBits = 6
)

// letters is the alphabet of short texts. Codes start at 1; 0 ends a text.
const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-"

// Of returns the number for a text, never 0. hashed means that Text cannot recover the text.
func Of(text string) (number uint64, hashed bool) {
	if n, ok := plainNumber(text); ok && unpack(n) == "" {
		return n, false
	}
	if n, ok := pack(text); ok {
		return n, false
	}
	var room [64]byte // keeps the text off the heap
	sum := sha256.Sum256(append(room[:0], text...))
	return binary.LittleEndian.Uint64(sum[:])&^madeFrom | fromHash, true
}

// plainNumber reads a positive number without leading zeros. Package strconv would allocate an error for any other text.
func plainNumber(text string) (n uint64, ok bool) {
	if text == "" || text[0] == '0' {
		return 0, false
	}
	for i := range len(text) {
		digit := uint64(text[i] - '0')
		if digit > 9 || n > (math.MaxUint64-digit)/10 {
			return 0, false
		}
		n = 10*n + digit
	}
	return n, true
}

// Random returns a number for an order that has no client id.
func Random() uint64 { return rand.Uint64()&^madeFrom | fromHash }

// Text returns a text that maps to n. hashed means that the client's text may have been a different one.
func Text(n uint64) (text string, hashed bool) {
	if text := unpack(n); text != "" {
		return text, false
	}
	return strconv.FormatUint(n, 10), n&madeFrom == fromHash
}

// pack returns the number that holds a short text.
func pack(text string) (n uint64, ok bool) {
	if text == "" || len(text) > shortMax {
		return 0, false
	}
	for i := range len(text) {
		letter := strings.IndexByte(letters, text[i])
		if letter < 0 {
			return 0, false
		}
		n |= uint64(letter+1) << (i * letterBits)
	}
	return n | fromShort, true
}

// unpack returns the short text that a number holds, empty if it holds none.
func unpack(n uint64) string {
	if n&madeFrom != fromShort {
		return ""
	}
	var text []byte
	for rest := n &^ madeFrom; rest != 0; rest >>= letterBits {
		letter := rest & (1<<letterBits - 1)
		if letter == 0 {
			return ""
		}
		text = append(text, letters[letter-1])
	}
	if again, ok := pack(string(text)); !ok || again != n { // a client's own number that happens to have these top bits
		return ""
	}
	return string(text)
}
