package watch

import "context"

// backupView is the backup as the page shows it.
type backupView struct {
	Text string `json:"text"`
	Bad  bool   `json:"bad"`
}

func (h *Hub) lookAtBackup(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lateMax)
	defer cancel()
	state, err := h.config.Storage.Journal(ctx)
	switch {
	case err != nil:
		h.backup.put(backupView{Text: "unknown: the journal does not answer", Bad: true})
	case !state.IsOpen():
		h.backup.put(backupView{Text: "unknown: the journal is not open"})
	default:
		h.backup.put(backupView{Text: state.Backup().Summary(), Bad: state.BackupProblem != ""})
	}
}
