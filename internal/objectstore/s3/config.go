package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// Scheme begins the URL of a bucket.
const Scheme = "s3://"

// The values of the fields of Config that have a fixed set. The first one is the default.
var (
	Addressings = []string{"auto", "path", "virtual"}
	DualStacks  = []string{"auto", "true", "false"}
	Encryptions = []string{"none", "AES256", "aws:kms", "aws:kms:dsse"}
)

// Config locates a bucket and its credentials. Empty fields fall back to the environment variables of AWS's tools, and
// then to ~/.aws/config.
type Config struct {
	URL      string // s3://BUCKET or s3://BUCKET/PREFIX
	Endpoint string // http(s)://HOST[:PORT]; default Amazon S3
	Region   string // default: detected
	// Addressing is "path", "virtual" or "auto", which is virtual for Amazon, Google and Alibaba.
	Addressing string
	// DualStack selects Amazon's host names for IPv4 and IPv6. "auto" does unless the endpoint names another host.
	DualStack string
	CAFile    string // PEM certificates to trust in addition to the system's

	// Encryption is the server-side encryption that uploads request. KMSKey alone implies aws:kms.
	Encryption, KMSKey string
	StorageClass       string

	AccessKey, SecretKey string
	// CredentialsFile is a file in the format of ~/.aws/credentials.
	CredentialsFile string
	// Role takes temporary credentials from a web identity token, the container or the instance metadata service.
	Role bool
}

// ParseURL splits the URL of a bucket. prefix is empty or ends with a slash.
func ParseURL(location string) (bucket, prefix string, err error) {
	rest, ok := strings.CutPrefix(location, Scheme)
	bucket, prefix, _ = strings.Cut(rest, "/")
	if !ok || strings.Contains(bucket, "@") { // do not repeat a URL with credentials
		return "", "", errors.New("a bucket's URL must have the form s3://BUCKET/PREFIX, without credentials")
	}
	if err := s3utils.CheckValidBucketName(bucket); err != nil {
		return "", "", fmt.Errorf("bucket %q: %w", bucket, err)
	}
	if strings.HasSuffix(bucket, "--x-s3") || strings.HasSuffix(bucket, "--xa-s3") {
		return "", "", fmt.Errorf("bucket %q is a directory bucket (S3 Express One Zone), whose listings are not "+
			"sorted; use a general purpose bucket", bucket)
	}
	prefix = strings.Trim(prefix, "/")
	if prefix != "" {
		prefix += "/"
	}
	return bucket, prefix, nil
}

// ParseEndpoint validates the URL of a service.
func ParseEndpoint(endpoint string) (*url.URL, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil ||
		strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return nil, errors.New("an S3 endpoint must have the form https://HOST[:PORT] or http://HOST[:PORT]")
	}
	return u, nil
}

// CheckOptions validates the fields other than the location and the credentials.
func (c *Config) CheckOptions() error {
	for _, option := range []struct {
		name, value string
		choices     []string
	}{
		{"addressing", c.Addressing, Addressings},
		{"dual-stack", c.DualStack, DualStacks},
		{"server-side encryption", c.Encryption, Encryptions},
	} {
		if option.value != "" && !slices.Contains(option.choices, option.value) {
			return fmt.Errorf("S3 %s is %q, must be one of %s", option.name, option.value,
				strings.Join(option.choices, ", "))
		}
	}
	if c.Encryption == "AES256" && c.KMSKey != "" {
		return errors.New("a KMS key requires the server-side encryption aws:kms or aws:kms:dsse, not AES256")
	}
	if strings.ContainsFunc(c.KMSKey+c.StorageClass, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return errors.New("a KMS key and a storage class must consist of ASCII characters without spaces")
	}
	if slices.Contains([]string{"GLACIER", "DEEP_ARCHIVE"}, strings.ToUpper(c.StorageClass)) {
		return fmt.Errorf("objects of the storage class %s cannot be read without a restore request; use a class "+
			"with immediate access, such as STANDARD_IA or GLACIER_IR", c.StorageClass)
	}
	return nil
}

// putOptions returns the options of every upload.
func (c *Config) putOptions() minio.PutObjectOptions {
	o := minio.PutObjectOptions{DisableContentSha256: true, StorageClass: c.StorageClass}
	if c.Encryption != "" && c.Encryption != "none" {
		o.ServerSideEncryption = encryption{c.Encryption, c.KMSKey}
	} else if c.KMSKey != "" {
		o.ServerSideEncryption = encryption{"aws:kms", c.KMSKey}
	}
	return o
}

// encryption is an encrypt.ServerSide. The library's own implementations lack aws:kms:dsse.
type encryption struct{ algorithm, key string }

func (e encryption) Type() encrypt.Type {
	if e.algorithm == "AES256" {
		return encrypt.S3
	}
	return encrypt.KMS
}

func (e encryption) Marshal(h http.Header) {
	h.Set(encrypt.SseGenericHeader, e.algorithm)
	if e.key != "" {
		h.Set(encrypt.SseKmsKeyID, e.key)
	}
}

// service is how to reach a bucket, according to a Config and its fallbacks.
type service struct {
	endpoint *url.URL
	// configured is the endpoint, or "" if it is the default.
	configured string
	region     string
	// fixedRegion is set if the region was chosen for this bucket, rather than for all of AWS's tools or by default.
	fixedRegion bool
	dualStack   bool
	lookup      minio.BucketLookupType
	caFile      string
}

func serviceOf(c *Config) (*service, error) {
	profile, err := readConfigFile()
	if err != nil {
		return nil, err
	}
	option := func(variable, key string) string { return cmp.Or(os.Getenv(variable), profile[key]) }
	isTrue := func(value string) bool { return strings.EqualFold(value, "true") }

	s := &service{configured: c.Endpoint, caFile: cmp.Or(c.CAFile, option("AWS_CA_BUNDLE", "ca_bundle"))}
	if !isTrue(option("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls")) {
		s.configured = cmp.Or(c.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"),
			profile["s3.endpoint_url"], profile["endpoint_url"])
	}
	if s.endpoint, err = ParseEndpoint(cmp.Or(s.configured, "https://s3.amazonaws.com")); err != nil {
		return nil, err
	}
	s.region = cmp.Or(c.Region, s3utils.GetRegionFromURL(*s.endpoint))
	s.fixedRegion = s.region != ""
	s.region = cmp.Or(s.region, os.Getenv("AWS_REGION"), option("AWS_DEFAULT_REGION", "region"), "us-east-1")

	switch {
	case c.DualStack == "true" || c.DualStack == "false":
		s.dualStack = isTrue(c.DualStack)
	case s.configured != "":
		s.dualStack = strings.Contains(s.endpoint.Host, ".dualstack.")
	default:
		s.dualStack = isTrue(cmp.Or(option("AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint"),
			profile["s3.use_dualstack_endpoint"], "true"))
	}
	if s.configured == "" && isTrue(option("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint")) {
		host := "s3-fips."
		if s.dualStack {
			host += "dualstack."
		}
		s.endpoint.Host = host + s.region + ".amazonaws.com"
		s.fixedRegion = true // the library does not rewrite these names
	}

	addressing := c.Addressing
	if addressing == "" || addressing == "auto" {
		addressing = profile["s3.addressing_style"]
	}
	switch addressing {
	case "path":
		s.lookup = minio.BucketLookupPath
	case "virtual":
		s.lookup = minio.BucketLookupDNS
	}
	return s, nil
}
