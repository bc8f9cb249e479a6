package remoting

// SyncStateSets maps broker names to their replicas (class BrokerReplicasInfo, request code 1006).
type SyncStateSets struct {
	Brokers map[string]SyncStateSet `json:"replicasInfoTable"`
}

// SyncStateSet lists the replicas of one broker.
type SyncStateSet struct {
	Master        int64           `json:"masterBrokerId"`
	MasterAddress string          `json:"masterAddress"`
	MasterEpoch   int32           `json:"masterEpoch"`
	Epoch         int32           `json:"syncStateSetEpoch"`
	InSync        []BrokerReplica `json:"inSyncReplicas"`
	NotInSync     []BrokerReplica `json:"notInSyncReplicas"`
}

// BrokerReplica is one replica of a broker (class ReplicaIdentity).
type BrokerReplica struct {
	Broker  string `json:"brokerName"`
	ID      int64  `json:"brokerId"`
	Address string `json:"brokerAddress"`
	Alive   bool   `json:"alive"`
}

// BrokerEpochs lists the commitlog range written in each master epoch (class EpochEntryCache, request code 1007).
type BrokerEpochs struct {
	Cluster string        `json:"clusterName"`
	Broker  string        `json:"brokerName"`
	ID      int64         `json:"brokerId"`
	Epochs  []BrokerEpoch `json:"epochList"`
	End     int64         `json:"maxOffset"`
}

// BrokerEpoch is the commitlog range of one epoch (class EpochEntry).
type BrokerEpoch struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"startOffset"`
	End   int64 `json:"endOffset"`
}
