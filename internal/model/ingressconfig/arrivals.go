package ingressconfig

// A proxy serves the counter ArrivalsMetric at ArrivalsPath on its StatusPort, for the namespace in the query
// parameter "namespace". The counter has the labels kind and name, and one series for each HTTP route and
// backend Service, even if it is idle.
const (
	ArrivalsPath   = "/arrivals"
	ArrivalsMetric = "requests_total"
)
