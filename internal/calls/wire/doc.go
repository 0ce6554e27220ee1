// Package wire supports the generated codecs in the packages below it. They serve the messages that pass by the hundred
// thousand a second, for which the protobuf library would allocate each text and each inner message.
//
// They take and give what the library does, and are fuzzed against it. The one exception is a text that is not UTF-8: an
// encoder mends it where the library fails. A decoded message shares no memory with its input. It stays valid until a call of
// its decoder's Reuse, which only the sidecar's has. Texts are never reused.
//
// In JSON they also take decimals without quotes, short names of enumerations, RFC 3339 times, and numbers, booleans and null in a
// map of texts. They refuse base64 whose last letter has bits that no byte takes.
package wire
