// Package middleware runs one table of cases against every HTTP adapter of every SDK, each as a real server with its
// own admitd. To run one adapter, or one of its cases:
//
//	go test ./e2e/middleware -run 'TestMiddleware/^go$/stream'
//
// An adapter calls register from the test file of its language, with the command that starts its application.
// goapp is the model. ADMIT_NIGHTLY=1 selects the full burst and the default timeout.
//
// # The application
//
// It is pinned to one core, and reads these variables:
//
//	ADMIT_ADDR  the node
//	PORT        where to serve HTTP/1.1 on 127.0.0.1, at least 8 requests at once, with a listen backlog of 4096
//	TIMEOUT_MS  the middleware's timeout
//	HOLD_DIR    see hold below
//
// Every route is behind the middleware, which uses the pool "api", takes a slot and fails open. Request headers
// describe the work:
//
//	X-Tenant       the tenant; without it the request is exempt, by the explicit value
//	X-Tenant-Type  if present, the type to convert the tenant to: int, uuid, float, bool, none for None or undefined,
//	               or empty for "". An error of the tenant function becomes 500, and is logged
//	X-User         if present, the key "user"
//	X-Wait         if present, the seconds that the request may wait
//	X-Explain      if present, the refusal hook responds with 402 and the body "KIND LIMIT SECONDS". SECONDS is the
//	               time until the limit resets as an integer, or 0
//
// Before it comes a second limit with the same client and settings, which is rate-only. Its tenant is the header
// X-Rate-Tenant, without which the request is exempt. Before that comes a third, which also has no RateLimit headers,
// for X-Quiet-Tenant. Last comes a route's own limit, as the task pages teach it: rate-only, with the cost 2, for
// X-Route-Tenant. All four refund a response with the status 503, and log to standard error.
//
// To hold is to create the file HOLD_DIR/ID, where ID is the header X-Hold, and to look every 10 ms until the test has
// removed it. That is how the test sees that a handler runs, and ends it. Only /stream stops holding when its caller leaves.
//
//	GET /ok              200 with the body "ok"
//	GET /error           404, in the framework's way for errors, such as raising HTTPException
//	GET /crash           an exception that the handler does not catch, which becomes 500
//	GET /redirect        302 to /ok
//	GET /own             201, in a response object that the handler builds itself
//	GET /unavailable     503
//	GET /large           200 with a Content-Length and a body of 256 KiB
//	GET /chunks          200 with a streamed body of two chunks
//	GET /empty           204
//	POST /echo           200 with the request's body
//	GET, POST /hold      holds, then responds with 200
//	GET /stream          200 with a streamed body: holds, sending "." each time that it looks, then sends "end"
//	GET /background      200, then holds in the framework's kind of task that runs after the response
//	GET /upgrade         accepts a WebSocket, then holds
package middleware
