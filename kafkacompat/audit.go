package kafkacompat

import (
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// auditedAPIs are the administrative requests that change state. Authorized ones are logged with their principal.
var changing = map[kmsg.Key]bool{
	kmsg.CreateTopics: true, kmsg.DeleteTopics: true, kmsg.CreatePartitions: true, kmsg.DeleteRecords: true, kmsg.AlterPartitionAssignments: true,
	kmsg.AlterConfigs: true, kmsg.IncrementalAlterConfigs: true, kmsg.DeleteGroups: true, kmsg.OffsetDelete: true,
	kmsg.CreateACLs: true, kmsg.DeleteACLs: true, kmsg.AlterUserSCRAMCredentials: true, kmsg.AlterClientQuotas: true,
	kmsg.AddRaftVoter: true, kmsg.RemoveRaftVoter: true, kmsg.UnregisterBroker: true, kmsg.UpdateFeatures: true, kmsg.WriteTxnMarkers: true,
	kmsg.ElectLeaders: true, kmsg.AlterShareGroupOffsets: true, kmsg.DeleteShareGroupOffsets: true,
}

// audit logs an administrative change, unless the guard denied the whole request.
func (a *rights) note(request kmsg.Request) {
	if a.granted.Allowed && changing[kmsg.Key(request.Key())] {
		a.to.Changes(a.who, kmsg.NameForKey(request.Key()), strings.Join(subjects(reflect.ValueOf(request).Elem()), ","), a.granted)
	}
}

// maxAuditNames limits the resource names in one audit log line.
const maxNamed = 5

// resourceFields are the request fields that hold resource names.
var namedBy = []string{"Topic", "TopicNames", "ResourceName", "Group", "GroupID", "Groups", "Name", "Principal"}

// resourceNames returns the first resource names in a request.
func subjects(v reflect.Value) (names []string) {
	for i := 0; i < v.NumField() && len(names) < maxNamed; i++ {
		field := v.Field(i)
		if field.Kind() == reflect.Pointer && !field.IsNil() {
			field = field.Elem()
		}
		called := slices.Contains(namedBy, v.Type().Field(i).Name)
		switch {
		case field.Kind() == reflect.String && called && field.String() != "":
			names = append(names, field.String())
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.String && called:
			for j := 0; j < field.Len() && len(names) < maxNamed; j++ {
				names = append(names, field.Index(j).String())
			}
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct:
			for j := 0; j < field.Len() && len(names) < maxNamed; j++ {
				names = append(names, subjects(field.Index(j))...)
			}
		}
	}
	return names
}
