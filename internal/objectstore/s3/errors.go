package s3

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7"

	"github.com/duolog/duolog/internal/objectstore"
)

// rejection is an error that repeating the request cannot resolve.
type rejection struct{ error }

func (r rejection) Is(target error) bool { return target == objectstore.ErrRejected }

// transientCodes come with a status that otherwise means a rejection.
var transientCodes = []string{"RequestTimeout", "IncompleteBody", "BadDigest", "ExpiredToken", "OperationAborted"}

// explain converts an error of the library. It adds the service's error code, and the remedy if there is a usual one.
func (s *Store) explain(err error) error {
	response := minio.ToErrorResponse(err)
	switch {
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return rejection{err}
	case response.Code == "" && errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("the connection broke: %v", err) // the wrapped error would mean a short object
	case response.Code == "":
		return err
	case response.Code == minio.NoSuchKey:
		return objectstore.ErrNotFound
	case response.Code == "InvalidObjectState":
		return fmt.Errorf("%s: %w", response.Code, objectstore.ErrArchived)
	case response.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%s: %w", response.Code, io.ErrUnexpectedEOF)
	}
	err = fmt.Errorf("%s: %w%s", response.Code, err, s.advice(&response))
	transient := response.StatusCode >= 499 || response.StatusCode == http.StatusRequestTimeout ||
		response.StatusCode == http.StatusTooManyRequests || slices.Contains(transientCodes, response.Code)
	if transient {
		return err
	}
	return rejection{err}
}

func (s *Store) advice(response *minio.ErrorResponse) string {
	if region := s.client.Load().region; isWrongRegion(response, region) {
		return fmt.Sprintf(" (the bucket is in the region %s, not %s)", response.Region, region)
	}
	switch response.Code {
	case "PathStyleDomainForbidden", "SecondLevelDomainForbidden", "VirtualHostDomainRequired":
		return " (set the S3 addressing to virtual)"
	}
	return ""
}

// isWrongRegion reports whether a request failed because the bucket is not in the region that it was signed for.
func isWrongRegion(response *minio.ErrorResponse, region string) bool {
	redirected := response.StatusCode == http.StatusMovedPermanently ||
		response.StatusCode == http.StatusTemporaryRedirect || response.StatusCode == http.StatusBadRequest
	return redirected && response.Region != "" && response.Region != region
}
