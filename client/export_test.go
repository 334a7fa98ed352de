package client

// WithDialer adds a dial option that leaves the default transport as it is.
var WithDialer = withCredentials

// SetPlaces changes the number of places of a client without sessions.
func SetPlaces(c *Client, n int) { c.waits.unary.SetLimit(n) }

// FillRoom takes all the room for unary waits, until free is called.
func FillRoom(c *Client) (free func()) {
	c.sessions.waitingUnary.Add(unaryWaits)
	return func() { c.sessions.waitingUnary.Add(-unaryWaits) }
}
