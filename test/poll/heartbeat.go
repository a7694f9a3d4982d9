package poll

import "time"

// LongHeartbeat is the heartbeat timeout of the nodes in tests, so that a stalled machine causes no election. Nodes notice a killed
// leader without this timeout. A test that pauses a node, cuts it off or hangs its disk asks for the product's default instead.
const LongHeartbeat = 10 * time.Second
