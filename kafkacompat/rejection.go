package kafkacompat

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
)

// rejection builds error responses by reflection. A response mirrors its request: it lists the same topics and
// partitions under the same field names, with an error code for each. One implementation therefore serves all APIs.
type rejection struct {
	code Code
	top  bool // set only the top-level error, and copy nothing from the request
}

// notAllowed is the error message of an authorization failure.
const notAllowed = "authorization denied (for details, run duolog acl explain USER ACTION RESOURCE)"

// response rejects a whole request.
func (x rejection) response(request kmsg.Request) kafka.Response {
	response := request.ResponseKind()
	x.fill(reflect.ValueOf(response).Elem(), reflect.ValueOf(request).Elem())
	response.SetVersion(request.GetVersion())
	return response
}

// entries rejects some entries of a request's list. If other entries remain, the errors are added to the handler's
// response.
func (x rejection) entries(request kmsg.Request, list string, rejected reflect.Value) ruling {
	if rejected.Len() == 0 {
		return ruling{}
	}
	if left := reflect.ValueOf(request).Elem().FieldByName(list); left.Len() > 0 {
		return ruling{amend: func(response kafka.Response) { x.add(response, list, rejected) }}
	}
	response := request.ResponseKind()
	x.add(response, list, rejected)
	return ruling{response: response}
}

// add appends rejected entries to a list field of a response, or of a part of one.
func (x rejection) add(response any, list string, rejected reflect.Value) {
	out := reflect.ValueOf(response).Elem().FieldByName(responseField(list))
	for i := range rejected.Len() {
		e := reflect.New(out.Type().Elem()).Elem()
		x.fill(e, rejected.Index(i))
		out.Set(reflect.Append(out, e))
	}
}

// responseField returns the name of the response field that corresponds to a request's list field.
func responseField(list string) string {
	switch list {
	case "GroupIDs":
		return "Groups"
	case "Creations", "Filters":
		return "Results"
	case "TransactionalIDs":
		return "TransactionStates"
	case "CoordinatorKeys":
		return "Coordinators"
	}
	return list
}

// unknownNumbers are the fields that are set to -1 in an error response, even if the request has a field of the same
// name.
var unknownNumbers = map[string]bool{
	"BaseOffset": true, "LowWatermark": true, "Offset": true, "EndOffset": true, "Timestamp": true, "LeaderEpoch": true,
	"LogAppendTime":  true,
	"LogStartOffset": true, "StartOffset": true, "Generation": true, "ProducerEpoch": true, "NodeID": true,
	"Port": true,
}

// fill populates a part of a response from the corresponding part of the request.
func (x rejection) fill(out, source reflect.Value) {
	if d, ok := out.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
	isNamed := source.Kind() == reflect.Struct
	for i := range out.NumField() {
		field, name := out.Field(i), out.Type().Field(i).Name
		switch {
		case name == "Version" || name == "ThrottleMillis" || name == "UnknownTags":
		case name == "ErrorCode":
			field.SetInt(int64(x.code))
		case name == "ErrorMessage":
			field.Set(reflect.ValueOf(new(notAllowed)))
		case name == "Metadata": // offset metadata
			field.Set(reflect.ValueOf(new(string)))
		case unknownNumbers[name]:
			field.SetInt(-1)
		case x.top:
		case isNamed:
			x.copy(field, source, name)
		case field.Type() == source.Type(): // a partition number or a name
			field.Set(source)
			isNamed, source = true, reflect.ValueOf(struct{}{})
		}
	}
}

// copy populates a response field from the corresponding request field, if there is one.
func (x rejection) copy(field, request reflect.Value, name string) {
	var source reflect.Value
	for i := range request.NumField() {
		if responseField(request.Type().Field(i).Name) == name {
			source = request.Field(i)
		}
	}
	switch {
	case !source.IsValid():
	case source.Type() == field.Type():
		field.Set(source)
	case source.Kind() == reflect.String && field.Kind() == reflect.Pointer && field.Type().Elem() == source.Type():
		field.Set(reflect.ValueOf(new(source.String())))
	case source.Kind() == reflect.Slice && field.Kind() == reflect.Slice &&
		field.Type().Elem().Kind() == reflect.Struct:
		for i := range source.Len() {
			e := reflect.New(field.Type().Elem()).Elem()
			x.fill(e, source.Index(i))
			field.Set(reflect.Append(field, e))
		}
	}
}
