package descriptors

// Needs describes a node.
type Needs struct {
	Shards        int // local shard replicas
	Nodes         int // nodes of the cluster
	Listeners     int // configured listeners
	HTTPListeners int
	OpenFiles     int // files that storage has open now
}

// Plan holds the maximum number of connections of each kind.
type Plan struct {
	Limit      int // the process's descriptor limit
	Clients    int // on all client listeners together
	HTTP       int // on all HTTP listeners together
	Handshakes int // on the controller listener, before they identify themselves as nodes of the cluster
}

const (
	// cachedPerLog is the capacity of a log's caches of open segments, packs, indexes and compacted files.
	cachedPerLog = 640
	// perLog covers the files that a log opens to roll a segment and write a checkpoint, and the ports of its shard.
	perLog = 10
	// perNode covers two connections in each direction, and their replacements while a broken one is still open.
	perNode = 6
	// perListener covers the listening sockets, and one connection on each that is accepted only to be rejected.
	perListener = 3

	httpPerListener = 256
	// MaxHandshakes is the upper bound of Plan.Handshakes.
	MaxHandshakes = 256
	// minConnections keeps a node with a very low limit reachable.
	minConnections = 8
)

// Divide returns the shares of a descriptor limit. Clients get the descriptors that nothing else needs.
func Divide(limit int, n Needs) Plan {
	p := Plan{
		Limit:      limit,
		HTTP:       min(max(limit/6, minConnections), httpPerListener*n.HTTPListeners),
		Handshakes: min(max(limit/32, minConnections), MaxHandshakes),
	}
	logs := n.Shards + 2 // with the metadata log, and the next shard to be opened
	files := max(min(cacheShare(limit), cachedPerLog*(n.Shards+1)), n.OpenFiles)
	// The runtime, backups, and connections to object stores, mirror sources and identity providers.
	other := min(max(limit/16, 24), 512)
	reserve := files + perLog*logs + perNode*n.Nodes + perListener*n.Listeners + other + p.HTTP + p.Handshakes
	p.Clients = max(limit-reserve, minConnections)
	return p
}
