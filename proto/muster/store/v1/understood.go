package storev1

// The first enum values that this version does not know.
var (
	unknownAction       = Action(len(Action_name))
	unknownPrecondition = Precondition(len(Precondition_name))
)

// Understood reports whether the command contains only fields and enum values that this version knows.
// Ignoring a newer version's fields would make the replicas apply the command differently.
func (x *Command) Understood() bool {
	if len(x.unknownFields) > 0 {
		return false
	}
	for _, tx := range x.Transactions {
		if !tx.understood() {
			return false
		}
	}
	return true
}

func (x *Transaction) understood() bool {
	if len(x.unknownFields) > 0 || (x.Expire != nil && len(x.Expire.unknownFields) > 0) {
		return false
	}
	for _, op := range x.Operations {
		if len(op.unknownFields) > 0 || (op.Key != nil && len(op.Key.unknownFields) > 0) ||
			op.Action >= unknownAction || op.Precondition >= unknownPrecondition {
			return false
		}
	}
	return true
}

// Understood reports whether the snapshot entry contains only fields that this version knows.
func (x *Entry) Understood() bool {
	return len(x.unknownFields) == 0 && (x.Key == nil || len(x.Key.unknownFields) == 0)
}
