package config

import (
	"testing"

	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

func TestMistypedStoreURLIsRejected(t *testing.T) {
	fs := vfs.NewMemory()
	must.OK(t, fs.MkdirAll("existing"))
	must.OK(t, fs.MkdirAll("s3:/bucket"))
	for store, valid := range map[s3.Config]bool{
		{}: true, {URL: "s3://bucket/x"}: true, {URL: "/mnt/x"}: true, {URL: "./x"}: true, {URL: "file:///x"}: true,
		{URL: "existing"}: true, {URL: "existing", Endpoint: "http://127.0.0.1:9000"}: false,
		{URL: "s3:/bucket"}: false, {URL: "s3:bucket"}: false, {URL: "s3//bucket"}: false, {URL: "bucket/x"}: false,
		{URL: "file:/x"}: false, {URL: "gs://bucket"}: false, {URL: "S3://bucket"}: false, {URL: "~/x"}: false,
	} {
		o := Options{FS: fs, Remote: Remote{Enable: true, S3: store}}
		if err := o.validateRemote(); (err == nil) != valid {
			t.Errorf("%q with endpoint %q: %v", store.URL, store.Endpoint, err)
		}
	}
}
