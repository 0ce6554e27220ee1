package tables

import (
	"fmt"
	"hash/crc32"
	"testing"
)

// In v0.7 a column's id was its position. Its files and tables have these.
func TestTheFieldIDsOfTheReleaseStay(t *testing.T) {
	released := map[string]struct {
		columns int
		sum     uint32 // of "ID NAME," for each
	}{
		"account_updates":    {19, 0xdce137a7},
		"adjustments":        {15, 0xcc0e6a0c},
		"asset_entries":      {23, 0x3bb3580c},
		"bust_bases":         {16, 0x856364e8},
		"busts":              {33, 0xac0ec237},
		"cash_movements":     {17, 0xb601588c},
		"order_events":       {38, 0xdaadaa64},
		"order_names":        {10, 0x393647b5},
		"packed_texts":       {8, 0xdee6543a},
		"participant_states": {14, 0x503ed370},
		"price_units":        {9, 0x1f9cd7f6},
		"settlements":        {17, 0x6d93b70b},
		"terms":              {37, 0x4d91e1b7},
		"trades":             {33, 0xac0ec237},
		"trading_states":     {22, 0xbf20544d},
		"voids":              {8, 0xb7d7b80c},
	}
	for _, table := range All {
		byID := make(map[int]string)
		for _, f := range table.FinishedSchema(2).Fields() {
			if other, isTaken := byID[f.ID]; isTaken {
				t.Errorf("%s: %s and %s have the id %d", table.Name, other, f.Name, f.ID)
			}
			if f.ID == 0 {
				t.Errorf("%s: write down an id for %s", table.Name, f.Name)
			}
			byID[f.ID] = f.Name
			was, existed := released[table.Name]
			if existed && f.ID > was.columns && f.Required {
				t.Errorf("%s: %s must be optional, because earlier files lack it", table.Name, f.Name)
			}
		}
		text := ""
		for id := 1; id <= released[table.Name].columns; id++ {
			text += fmt.Sprintf("%d %s,", id, byID[id])
		}
		if crc32.ChecksumIEEE([]byte(text)) != released[table.Name].sum {
			t.Errorf("%s has other ids than its files: %s", table.Name, text)
		}
	}
}
