package sidecar

// takes is Status.takes. Clients of v0.8 refuse a sidecar without the first four.
var takes = []string{"quantity", "fields", "order_life", "other", "unstated"}
