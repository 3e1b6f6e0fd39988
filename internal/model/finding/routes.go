package finding

// NotGranted is a fault of RouteRejected: a route points to a backend that another namespace does not share. Detail says so
// as a clause, and Value is the command that grants access.
const NotGranted Fault = "NotGranted"
