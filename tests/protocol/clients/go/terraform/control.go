// S3 Control, with which the provider reads and writes the tags of buckets. It decides by the codes of errors.
package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	. "bleepstore/clients/exercise"
)

func exerciseControl(settings aws.Config) {
	// The client puts the account before the host name. The dialer connects to the server without a resolver.
	at := Must(url.Parse(URL))
	control := s3control.NewFromConfig(settings, func(options *s3control.Options) {
		options.BaseEndpoint = aws.String(at.Scheme + "://localhost:" + at.Port())
		options.HTTPClient = awshttp.NewBuildableClient().WithTransportOptions(func(transport *http.Transport) {
			transport.TLSClientConfig.ServerName = at.Hostname()
			transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
				return (&net.Dialer{}).DialContext(ctx, network, at.Host)
			}
		})
	})
	account := aws.String("000000000000")
	tagsOf := func(name string, options ...func(*s3control.Options)) error {
		input := &s3control.ListTagsForResourceInput{AccountId: account, ResourceArn: aws.String("arn:aws:s3:::" + name)}
		_, err := control.ListTagsForResource(ctx, input, options...)
		return err
	}
	Check(tagsOf(Bucket))
	Equal(code(tagsOf(Bucket+"-missing")), "NoSuchBucket")
	Equal(code(tagsOf(Bucket, func(options *s3control.Options) {
		options.Credentials = credentials.NewStaticCredentialsProvider("unknown", "secret", "")
	})), "InvalidAccessKeyId")
	_, err := control.ListAccessPoints(ctx, &s3control.ListAccessPointsInput{AccountId: account})
	Equal(code(err), "NotImplemented")
	_, err = control.DescribeJob(ctx, &s3control.DescribeJobInput{AccountId: account, JobId: aws.String("missing")})
	var missing *types.NotFoundException
	Equal(errors.As(err, &missing), true)
	Equal(missing.ErrorMessage(), "No such job.")
	var reply *awshttp.ResponseError
	Equal(errors.As(err, &reply) && reply.ServiceRequestID() != "", true)
}
