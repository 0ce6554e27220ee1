// Package web serves an exchange over HTTP. One port speaks gRPC, gRPC-Web, Connect and REST with JSON, following the
// routes of package rest. The exchange's streams are also available as server-sent events. The same port serves
// a monitoring page, and the futures API of package fapi.
//
// The server is stateless: it may be restarted at any time, and there can be several. It calls the exchange with its
// own certificate. Access says what callers may do.
//
// All resources that clients can use are bounded: connections, concurrent requests and request rate per client, bodies,
// headers, and the time that each may take.
package web
