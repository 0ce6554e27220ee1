package storagepb

// Unsound says why the shard should not count on the member, as in "is damaged". It returns "" for a member without
// damage, doubt or repair, and for nil.
func (x *StatusResponse) Unsound() string {
	switch {
	case x.GetRepair() != "":
		return "is being repaired"
	case x.GetDamage() != "":
		return "is damaged"
	case x.GetDoubt() != "":
		return "is in doubt"
	}
	return ""
}
