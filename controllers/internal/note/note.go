// Package note shortens texts to what the API server accepts. It rejects a longer event or status as a whole.
package note

import "strings"

const (
	eventBytesMax     = 1024
	conditionBytesMax = 32768
)

// Event returns text in a length that fits an event's note.
func Event(text string) string { return clip(text, eventBytesMax) }

// Condition returns text in a length that fits a condition's message.
func Condition(text string) string { return clip(text, conditionBytesMax) }

// clip cuts out the middle, because an error starts with its subject and ends with its cause.
func clip(text string, bytesMax int) string {
	const gap = " … "
	if text = strings.ToValidUTF8(text, "?"); len(text) <= bytesMax { // JSON would make three bytes of an invalid one
		return text
	}
	half := (bytesMax - len(gap)) / 2
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}
