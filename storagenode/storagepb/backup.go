package storagepb

import "fmt"

// Backup returns how far the lake is. It returns nil unless the journal is open.
func (x *JournalState) Backup() *Backup {
	if !x.IsOpen() {
		return nil
	}
	return &Backup{Exported: x.Exported, LagRecords: x.End - min(x.Exported, x.End), Problem: x.BackupProblem, UnfinishedRows: x.UnfinishedRows}
}

// Summary is what a status shows people under the heading "backup".
func (x *Backup) Summary() string {
	text := fmt.Sprintf("up to record %d, %d records behind", x.Exported, x.LagRecords)
	if x.Exported == 0 {
		text = "no lake is known to have records"
	}
	if x.UnfinishedRows > 0 {
		text += fmt.Sprintf("; %d rows are left to finish", x.UnfinishedRows)
	}
	if x.Problem != "" {
		text += "; needs attention: " + x.Problem
	}
	return text
}
