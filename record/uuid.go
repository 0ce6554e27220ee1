package record

// uuidForm says how 16 bytes are written as hexadecimal digits. Its bits are part of the format of PackedTexts.
type uuidForm uint8

const (
	inCapitals uuidForm = 1 << iota
	withoutHyphens
	uuidForms
)

const (
	uuidSize       = 16
	uuidDigits     = 2 * uuidSize
	hyphenatedSize = uuidDigits + 4
)

// digitsAt has, for each byte of a UUID with hyphens, where its two digits are.
var digitsAt = [uuidSize]uint8{0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34}

// The marks in digitValues, above a digit's value.
const (
	isSmall   = 0x10
	isCapital = 0x20
	isNoDigit = isSmall | isCapital
)

const smallDigits, capitalDigits = "0123456789abcdef", "0123456789ABCDEF"

var digitValues = func() (values [256]byte) {
	for i := range values {
		values[i] = isNoDigit
	}
	for v := range byte(16) {
		values[smallDigits[v]], values[capitalDigits[v]] = v|isSmall, v|isCapital
		if v < 10 {
			values[smallDigits[v]] = v
		}
	}
	return values
}()

// parseUUID reports whether appendUUID would give the text back. It would not for mixed capitals and small letters.
func parseUUID(text string) (id [uuidSize]byte, form uuidForm, ok bool) {
	hasHyphens := len(text) == hyphenatedSize && text[8] == '-' && text[13] == '-' && text[18] == '-' && text[23] == '-'
	if !hasHyphens && len(text) != uuidDigits {
		return id, 0, false
	}
	var marks byte
	for i := range id {
		at := 2 * i
		if hasHyphens {
			at = int(digitsAt[i])
		}
		high, low := digitValues[text[at]], digitValues[text[at+1]]
		id[i], marks = high<<4|low&0xf, marks|high|low
	}
	if !hasHyphens {
		form |= withoutHyphens
	}
	if marks&isCapital != 0 {
		form |= inCapitals
	}
	return id, form, marks&isNoDigit != isNoDigit
}

func appendUUID(to []byte, id *[uuidSize]byte, form uuidForm) []byte {
	digits := smallDigits
	if form&inCapitals != 0 {
		digits = capitalDigits
	}
	if form&withoutHyphens != 0 {
		for _, b := range id {
			to = append(to, digits[b>>4], digits[b&0xf])
		}
		return to
	}
	text := [hyphenatedSize]byte{8: '-', 13: '-', 18: '-', 23: '-'}
	for i, b := range id {
		text[digitsAt[i]], text[digitsAt[i]+1] = digits[b>>4], digits[b&0xf]
	}
	return append(to, text[:]...)
}
