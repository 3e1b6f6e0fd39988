package journal

// AwaitTurn takes a slot, as a query does.
var AwaitTurn = (*Journal).awaitTurn
