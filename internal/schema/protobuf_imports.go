package schema

import (
	"fmt"
	"strings"
)

// numbered numbers a list of fields or enum values that is separated by commas.
func numbered(first int, list string) string {
	var b strings.Builder
	for i, item := range strings.Split(list, ",") {
		fmt.Fprintf(&b, "%s = %d; ", item, first+i)
	}
	return b.String()
}

func messageOf(name, fields string) string {
	return "message " + name + " {" + numbered(1, fields) + "}"
}
func enumOf(name, values string) string { return "enum " + name + " {" + numbered(0, values) + "}" }

// builtInImports has the files that clients import without registering them, except those of google/protobuf, which
// the compiler knows. A file's directory is its package.
var builtInImports = map[string]string{
	"confluent/meta": `import "google/protobuf/descriptor.proto";` +
		"message Meta { string doc = 1; map<string, string> params = 2; " +
		numbered(3, "repeated string tags, repeated Rule rules") + "}" +
		messageOf("Rule", "string name, string doc, string expr, string sql") + `
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
	"confluent/type/decimal":  messageOf("Decimal", "bytes value, uint32 precision, int32 scale"),
	"confluent/types/decimal": `import public "confluent/type/decimal.proto";`,
	"confluent/type/variant":  messageOf("Variant", "bytes metadata, bytes value"),

	"google/type/calendar_period": enumOf("CalendarPeriod",
		"CALENDAR_PERIOD_UNSPECIFIED, DAY, WEEK, FORTNIGHT, MONTH, QUARTER, HALF, YEAR"),
	"google/type/color": `import "google/protobuf/wrappers.proto";` +
		messageOf("Color", "float red, float green, float blue, google.protobuf.FloatValue alpha"),
	"google/type/date": messageOf("Date", "int32 year, int32 month, int32 day"),
	"google/type/datetime": `import "google/protobuf/duration.proto"; message DateTime {` +
		numbered(1, "int32 year, int32 month, int32 day, int32 hours, int32 minutes, int32 seconds, int32 nanos") +
		"oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } }" +
		messageOf("TimeZone", "string id, string version"),
	"google/type/dayofweek": enumOf("DayOfWeek",
		"DAY_OF_WEEK_UNSPECIFIED, MONDAY, TUESDAY, WEDNESDAY, THURSDAY, FRIDAY, SATURDAY, SUNDAY"),
	"google/type/decimal":  messageOf("Decimal", "string value"),
	"google/type/expr":     messageOf("Expr", "string expression, string title, string description, string location"),
	"google/type/fraction": messageOf("Fraction", "int64 numerator, int64 denominator"),
	"google/type/interval": `import "google/protobuf/timestamp.proto";` +
		messageOf("Interval", "google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time"),
	"google/type/latlng":         messageOf("LatLng", "double latitude, double longitude"),
	"google/type/localized_text": messageOf("LocalizedText", "string text, string language_code"),
	"google/type/money":          messageOf("Money", "string currency_code, int64 units, int32 nanos"),
	"google/type/month": enumOf("Month", "MONTH_UNSPECIFIED, JANUARY, FEBRUARY, MARCH, APRIL, MAY, JUNE, JULY, "+
		"AUGUST, SEPTEMBER, OCTOBER, NOVEMBER, DECEMBER"),
	"google/type/phone_number": "message PhoneNumber {" + messageOf("ShortCode", "string region_code, string number") +
		"oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; }",
	"google/type/postal_address": messageOf("PostalAddress", "int32 revision, string region_code, "+
		"string language_code, string postal_code, string sorting_code, string administrative_area, string locality, "+
		"string sublocality, repeated string address_lines, repeated string recipients, string organization"),
	"google/type/quaternion": messageOf("Quaternion", "double x, double y, double z, double w"),
	"google/type/timeofday":  messageOf("TimeOfDay", "int32 hours, int32 minutes, int32 seconds, int32 nanos"),
}

func builtInImport(path string) (text string, ok bool) {
	name, isProto := strings.CutSuffix(path, ".proto")
	if text, ok = builtInImports[name]; !ok || !isProto {
		return "", false
	}
	space := strings.ReplaceAll(name[:strings.LastIndexByte(name, '/')], "/", ".")
	return `syntax = "proto3"; package ` + space + "; " + text, true
}

// wellKnownFiles maps the types of google/protobuf to their files, except the wrappers and the options.
var wellKnownFiles = map[string]string{
	"Any": "any", "Duration": "duration", "Empty": "empty", "FieldMask": "field_mask", "Timestamp": "timestamp",
	"Struct": "struct", "Value": "struct", "ListValue": "struct", "NullValue": "struct",
}

// builtInFileOf returns the built-in file that declares a type of a package.
func builtInFileOf(space, name string) (path string, ok bool) {
	directory := strings.ReplaceAll(space, ".", "/") + "/"
	if space != "google.protobuf" {
		for file, text := range builtInImports {
			if strings.HasPrefix(file, directory) && strings.Contains(text, " "+name+" {") {
				return file + ".proto", true
			}
		}
		return "", false
	}
	switch {
	case wellKnownFiles[name] != "":
		return directory + wellKnownFiles[name] + ".proto", true
	case strings.HasSuffix(name, "Value"):
		return directory + "wrappers.proto", true
	}
	return directory + "descriptor.proto", strings.HasSuffix(name, "Options")
}
