package main

import (
	"bytes"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	. "bleepstore/clients/exercise"
)

// recorder keeps the headers of the last request.
type recorder struct {
	s3.HTTPClient
	header http.Header
}

func (r *recorder) Do(request *http.Request) (*http.Response, error) {
	r.header = request.Header
	return r.HTTPClient.Do(request)
}

// sessions uses temporary credentials from stscreds.AssumeRoleProvider.
func sessions(settings aws.Config) {
	provider := stscreds.NewAssumeRoleProvider(sts.NewFromConfig(settings), Role, func(o *stscreds.AssumeRoleOptions) {
		o.Policy = &Policy
	})
	cache := aws.NewCredentialsCache(provider)
	session := s3.NewFromConfig(settings, func(o *s3.Options) { o.Credentials = cache })
	// upload returns the headers that it has sent.
	upload := func(key string) (http.Header, error) {
		sent := &recorder{HTTPClient: session.Options().HTTPClient}
		input := &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: bytes.NewReader(Small)}
		_, err := session.PutObject(ctx, input, func(o *s3.Options) { o.HTTPClient = sent })
		return sent.header, err
	}

	Doing("session uploads", func() {
		// The SDK sends aws-chunked only over TLS.
		chunked := strings.HasPrefix(Must(upload("session/small")).Get("X-Amz-Content-Sha256"), "STREAMING-")
		Equal(chunked, strings.HasPrefix(URL, "https:"))
		Stored("session/small", Small)
		stream := io.MultiReader(bytes.NewReader(Large))
		input := &transfermanager.UploadObjectInput{Bucket: bucket, Key: aws.String("session/large"), Body: stream}
		Must(transfermanager.New(session).UploadObject(ctx, input))
		Stored("session/large", Large)
	})
	Doing("session presigns URLs", func() {
		signer, key := s3.NewPresignClient(session), aws.String("session/a+b c")
		signed := Must(signer.PresignPutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: key}))
		_, status := send(Must(http.NewRequest(signed.Method, signed.URL, bytes.NewReader(Small))))
		Equal(status, 200)
		signed = Must(signer.PresignGetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: key}))
		body, _ := send(Must(http.NewRequest(signed.Method, signed.URL, nil)))
		same(body, Small)
	})
	Doing("session is refused next to its folder", func() {
		_, err := upload("outside")
		Equal(code(err), "AccessDenied")
	})
	Doing("session is refreshed", func() {
		first := Must(upload("session/first")).Get("X-Amz-Security-Token")
		cache.Invalidate()
		second := Must(upload("session/second")).Get("X-Amz-Security-Token")
		Equal(first != second, true)
	})
}
