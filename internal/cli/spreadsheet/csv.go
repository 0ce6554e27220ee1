package spreadsheet

import "strings"

// Cell returns a text as a field of CSV. As in PostgreSQL, an empty text has quotes, so a field without any stands for null.
func Cell(text string) string {
	needsQuotes := text == "" || text == `\.` || text[0] == ' ' || text[0] == '\t' || strings.ContainsAny(text, ",\"\r\n")
	if !needsQuotes {
		return text
	}
	return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
}
