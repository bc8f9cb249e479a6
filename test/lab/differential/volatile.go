package differential

import "strings"

// volatileFields differ between any two clusters. They are compared only for null and empty, so an id that only one
// side returns is still a difference.
var volatileFields = map[string]bool{
	"ClusterID": true, "TopicID": true, "MemberID": true, "Port": true, "LogDir": true, "Dir": true, "ProducerID": true,
	"Host":         true,
	"ErrorMessage": true, "ErrMsg": true, "Rack": true, "Size": true, "TotalBytes": true, "UsableBytes": true,
	"CoordinatorPort": true, "Documentation": true, "LeaderID": true, "IncarnationID": true, "ReplicaDirectoryID": true,
	"LastFetchTimestamp": true, "LastCaughtUpTimestamp": true, "FinalizedFeaturesEpoch": true,
	"LogAppendTime": true, "SessionID": true, "ProducerStartTimestamp": true, "StartTimestamp": true,
}

// comparable normalizes a value for comparison.
func comparable(path, value string) string {
	field := path[strings.LastIndexByte(path, '.')+1:]
	if at := strings.IndexByte(field, '['); at >= 0 {
		field = field[:at]
	}
	if !volatileFields[field] {
		return value
	}
	switch value {
	case "null", `""`, "no id", "0", "-1":
		return value
	}
	return "something"
}
