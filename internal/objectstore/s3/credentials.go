package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// rereadAfter is how long the credentials of a file are used before it is read again, so that they can be rotated.
const rereadAfter = time.Minute

// credentialsOf returns the first source of credentials that is configured. It does not use the library's default
// chain or its reader of AWS's file, which contact the instance metadata service and SSO portals, and run programs.
func credentialsOf(c *Config) (*credentials.Credentials, error) {
	switch {
	case c.Role:
		return credentials.New(&credentials.IAM{Client: &http.Client{Timeout: 10 * time.Second}}), nil
	case c.AccessKey != "":
		return credentials.NewStaticV4(c.AccessKey, c.SecretKey, ""), nil
	case c.CredentialsFile == "" && os.Getenv("AWS_ACCESS_KEY_ID") != "":
		return credentials.NewStaticV4(os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"),
			os.Getenv("AWS_SESSION_TOKEN")), nil
	}
	file := &credentialsFile{
		name:    cmp.Or(c.CredentialsFile, os.Getenv("AWS_SHARED_CREDENTIALS_FILE")),
		profile: profileName(),
	}
	named := file.name != ""
	if !named {
		file.name = homeFile("credentials")
	}
	_, err := file.Retrieve()
	if !named && errors.Is(err, os.ErrNotExist) {
		err = ErrNoCredentials
	}
	return credentials.New(file), err
}

// ErrNoCredentials means that neither the configuration, the environment nor ~/.aws/credentials has an access key.
var ErrNoCredentials = errors.New("no S3 credentials found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")

// credentialsFile provides the static keys of a profile in AWS's credentials file.
type credentialsFile struct {
	name, profile string
	read          time.Time
}

func (f *credentialsFile) IsExpired() bool { return time.Since(f.read) > rereadAfter }

func (f *credentialsFile) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return f.Retrieve()
}

func (f *credentialsFile) Retrieve() (credentials.Value, error) {
	sections, err := readSections(f.name)
	if err != nil {
		return credentials.Value{}, err
	}
	values := sections[f.profile]
	v := credentials.Value{
		AccessKeyID: values["aws_access_key_id"], SecretAccessKey: values["aws_secret_access_key"],
		SessionToken: values["aws_session_token"], SignerType: credentials.SignatureV4,
	}
	if v.AccessKeyID == "" || v.SecretAccessKey == "" {
		return credentials.Value{}, fmt.Errorf("%s has no aws_access_key_id and aws_secret_access_key in profile [%s]",
			f.name, f.profile)
	}
	f.read = time.Now()
	return v, nil
}
